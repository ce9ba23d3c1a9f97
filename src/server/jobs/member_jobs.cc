#include "server/jobs/member_jobs.h"

#include <algorithm>
#include <utility>

#include "common/log.h"
#include "server/upkeep/restored_revision.h"
#include "store/records/shared_calendar.h"

namespace raftkv::server {

MemberJobs::MemberJobs(const ServerOptions& options, LocalMember* member, Executor* executor,
                       Setup setup)
    : member_(member),
      executor_(executor),
      setup_(std::move(setup)),
      record_(options, member, executor,
              (setup_.backup_place == nullptr
                   ? BackupPolicy()
                   : BackupPolicy{options.backup.retention_ms, setup_.backup_place->key_id()})
                  .Encode()),
      space_(options.free_space_reserve_bytes, member, options.quota_backend_bytes,
             setup_.real_directory),
      backup_(MakeBackup(options)),
      timekeeper_(member, std::bind_front(&MemberRecord::PublishClock, &record_)),
      upkeep_(OptionsForUpkeep(options), member, executor),
      merges_({options.free_space_reserve_bytes, options.defrag_rate_bytes, setup_.mebibyte},
              member, executor, &space_, &upkeep_),
      replica_check_(std::chrono::seconds(options.corrupt_check_time_s), member, executor),
      auto_compactor_(options.auto_compaction, member, executor) {
  if (options.max_sessions || options.session_ttl_ms) {
    session_limits_.emplace(options.max_sessions, options.session_ttl_ms, member);
  }
}

std::unique_ptr<ContinuousBackup> MemberJobs::MakeBackup(const ServerOptions& options) {
  if (setup_.backup_place == nullptr) return nullptr;
  return std::make_unique<ContinuousBackup>(options, setup_.backup_file_bytes, member_, executor_,
                                            setup_.backup_place, &space_, setup_.rollbacks,
                                            [this] { record_.PublishAsCaughtUp(); });
}

UpkeepOptions MemberJobs::OptionsForUpkeep(const ServerOptions& options) {
  const uint64_t mebibyte = setup_.mebibyte;
  UpkeepOptions upkeep;
  upkeep.flush = {options.replay_entries_max, options.replay_bytes_max,
                  options.replay_ms_max * 1000};
  upkeep.log_tail_entries = options.snapshot_catchup_entries;
  upkeep.log_tail_bytes = options.snapshot_catchup_bytes;
  // A member notices that another one has stopped or fallen behind before this much is written.
  upkeep.log_tail_bytes_idle = 16 * mebibyte;
  if (options.catchup_entries_may_grow) {
    upkeep.snapshot_bytes = [engine = member_->engine()] {
      const store::FamilyHandle kv = engine->kv();
      return engine->IntProperty(kv.get(), "rocksdb.live-sst-files-size") +
             engine->IntProperty(kv.get(), "rocksdb.live-blob-file-size");
    };
  }
  // These two bound what a start reads of the WAL, beside what it replays. Each flush of the log writes
  // its last several thousand entries once more.
  upkeep.log_flush_entries = 30'000;
  upkeep.log_flush_bytes = 64 * mebibyte;
  // Such flushes fit into half of the reserve, so slow writes don't raise the alarm early.
  upkeep.small_flush_bytes =
      std::clamp(options.free_space_reserve_bytes / 4, mebibyte, 16 * mebibyte);
  if (backup_) upkeep.first_for_backup = [this] { return backup_->FirstNeeded(); };
  upkeep.on_timed = setup_.on_timed;
  return upkeep;
}

void MemberJobs::Start() {
  constexpr auto kPause = std::chrono::milliseconds(100);
  merges_.Start();
  const auto keep_up = [this] { upkeep_.Step(space_.level(), space_.needs_small_flushes()); };
  upkeep_lane_->Repeat(kPause, keep_up, /*is_urgent=*/nullptr);
  if (backup_) backup_->Start();
  short_jobs_lane_->Repeat(kPause, [this] { RunShortJobs(); }, /*is_urgent=*/nullptr);
}

void MemberJobs::BeginStop() {
  replica_check_.Stop();
  if (!stopping_.exchange(true) && backup_) backup_->BeginStop();
}

void MemberJobs::Stop() {
  BeginStop();
  StopShortJobs();
  merges_.Cancel();
  upkeep_lane_->Stop();
}

// --- What the member reports ----------------------------------------------------------------------

void MemberJobs::OnRoleChange(const raft::RoleChange& change) {
  if (!change.leader.none()) record_.PublishAttributes();
  RaiseIfRestored();
}

void MemberJobs::OnApplied() {
  if (space_.IsStepUrgent() && !stopping_) WatchSpace();
  if (session_limits_) session_limits_->OnApplied(member_->applied());
}

void MemberJobs::OnClusterChanged() {
  record_.UpdateFeatureLevel();
  record_.LearnHistory();
}

void MemberJobs::OnNotes(NodeId from, const peer::v1::Notes& notes) {
  if (notes.wall_ms() > 0) timekeeper_.OnClock(from, notes.wall_ms(), executor_->Now());
  if (notes.rolled_back_from() != 0 && backup_) backup_->OnRollback(notes.rolled_back_from());
  if (notes.has_backup() && backup_ && from == member_->status().leader)
    backup_->OnNote(notes.backup());
}

// --- Short jobs -----------------------------------------------------------------------------------

void MemberJobs::RunShortJobs() {
  const Executor::Time begin = executor_->Now();
  WatchSpace();
  const Executor::Time now = executor_->Now();
  setup_.on_timed(UpkeepTask::kSpace, std::chrono::duration<double>(now - begin).count());
  // Poll the feature level, because it also depends on membership changes that are not applied yet.
  record_.UpdateFeatureLevel();
  replica_check_.Step(now);
  auto_compactor_.Step(now);
  KeepTime();
  RaiseIfRestored();
  const store::KvStore& state = *member_->state();
  if (now >= next_warm_up_.load() && state.needs_warm_up_step()) WarmUp();
  if (backup_) {
    backup_->TellMembers(executor_->Now());
    const ReplicaStatus raft = member_->status();
    if (raft.leader == member_->id() && raft.membership != nullptr)
      record_.PublishAfterNewRoles(*raft.membership, raft.term);
  }
  if (session_limits_) {
    if (const auto warning = session_limits_->Step(state.applied(), now))
      LogWarning("{}", *warning);
  }
  setup_.other_short_jobs(executor_->Now());
}

void MemberJobs::WatchSpace() {
  space_.Step(executor_->Now());
  const auto membership = member_->status().membership;
  member_->LimitWrites(
      space_.WriteBytesLimit(membership == nullptr ? 1 : membership->voters.size()));
}

void MemberJobs::KeepTime() {
  const store::KvStore& state = *member_->state();
  TimekeeperView view;
  // Read first, so that the cluster's clock has followed what was applied before the term.
  view.term_start = state.term_start();
  const ReplicaStatus raft = member_->status();
  if (raft.membership == nullptr) return;
  if (raft.applied <= view.term_start.after_index) view.term_start = {};
  const bool leads = raft.leader == member_->id();
  view.term = raft.term;
  view.leader = raft.leader;
  view.voters = raft.membership->voters;
  view.was_shared = leads && timekeeper_.led_term() != raft.term &&
                    std::ranges::any_of(state.Members(), [](const auto& member) {
                      return store::SharedCalendarOf(member.clock_note()).has_value();
                    });
  if (const store::Calendar calendar = state.calendar(); !calendar.empty()) {
    view.offset_ms = calendar.offset_ms();
  }
  const store::AppliedRecord applied = state.applied();
  view.applied = applied.position.index;
  view.revision = applied.revision;
  view.now = executor_->Now();
  view.wall_ms = executor_->WallMs();
  if (raft.clock.known()) view.cluster_ms = raft.clock.Read(view.now);
  timekeeper_.Step(view);
  if (leads && view.term_start.term == view.term) record_.NameHistory(view.term);
}

// The backup of a restored cluster waits for this, so it must not depend on a client's call.
void MemberJobs::RaiseIfRestored() {
  if (member_->leads_in().none() || !member_->applied().awaits_raise || is_raising_.exchange(true))
    return;
  // The barrier comes first, so that a member that starts late finds the raise in the log.
  member_->ReadBarrier([this](const Status& confirmed) {
    const auto done = [this](const Status& /*tried_again*/) { is_raising_ = false; };
    const store::AppliedRecord applied = member_->applied();
    if (!confirmed.ok() || !applied.awaits_raise) return done(confirmed);
    member_->Propose(store::CommandType::kRaiseRevision,
                     RaiseAfterRestore(applied, executor_->WallMs()), Term(), done);
  });
}

// Each step is posted by itself, so that hashes don't wait behind the whole walk.
void MemberJobs::WarmUp() {
  next_warm_up_ = Executor::Time::max();
  executor_->RunInBackground([this] {
    if (stopping_) return;
    const Executor::Time begin = executor_->Now();
    const store::WarmUpPace pace =
        member_->state()->WarmUpStep([this](const store::ScanWork&) { return !stopping_; });
    if (pace == store::WarmUpPace::kAtOnce) return WarmUp();
    const Executor::Time end = executor_->Now();
    next_warm_up_ = end + store::PauseAfter(pace, end - begin);
  });
}

}  // namespace raftkv::server
