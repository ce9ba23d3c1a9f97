#include "server/node/housekeeping.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "backup/place/s3_location.h"
#include "common/log.h"
#include "common/utf8.h"
#include "server/metrics/part_metrics.h"
#include "server/peer/peer_hash.h"
#include "server/upkeep/catch_up_hold.h"
#include "store/records/shared_calendar.h"

namespace raftkv::server {
namespace {

// How much of the log a member keeps while all others are up to date. It notices that one has stopped
// or fallen behind before so much is written.
constexpr uint64_t kIdleLogTailBytes = 16 << 20;
// How much a start may have to read of the WAL, beside what it replays. Each flush of the log writes
// its last several thousand entries once more.
constexpr uint64_t kLogFlushEntries = 30'000;
constexpr uint64_t kLogFlushBytes = 64 << 20;

UpkeepOptions OptionsForUpkeep(const ServerOptions& options) {
  UpkeepOptions upkeep;
  upkeep.flush = {options.replay_entries_max, options.replay_bytes_max,
                  options.replay_ms_max * 1000};
  upkeep.log_tail_entries = options.snapshot_catchup_entries;
  upkeep.log_tail_bytes = options.snapshot_catchup_bytes;
  upkeep.log_tail_bytes_idle = kIdleLogTailBytes;
  upkeep.log_flush_entries = kLogFlushEntries;
  upkeep.log_flush_bytes = kLogFlushBytes;
  // Such flushes fit into half of the reserve, so slow writes don't raise the alarm early.
  upkeep.small_flush_bytes =
      std::clamp<uint64_t>(options.free_space_reserve_bytes / 4, 1 << 20, upkeep.small_flush_bytes);
  return upkeep;
}

}  // namespace

Housekeeping::Housekeeping(const ServerOptions& options, Member* member, NodeApi* api,
                           Tokens* tokens, const Dialer& peers, backup::Place* backup_place,
                           Metrics* metrics)
    : options_(options),
      identity_(member->identity()),
      member_(member),
      api_(api),
      peers_(peers),
      metrics_(metrics),
      backups_(member->engine(), identity_.data_dir, member->memory()),
      space_(options.free_space_reserve_bytes, HooksForSpace()),
      timekeeper_(identity_.id, HooksForTimekeeper()),
      upkeep_(OptionsForUpkeep(options), HooksForUpkeep()),
      merges_({options.free_space_reserve_bytes, options.defrag_rate_bytes, options.memtable_bytes},
              member->engine(), member->state(), &member->apply_loop(), &space_, &upkeep_),
      migration_(options.free_space_reserve_bytes, HooksForMigration()),
      replica_check_(identity_.id, std::chrono::seconds(options.corrupt_check_time_s),
                     HooksForReplicaCheck()),
      auto_compactor_(options.auto_compaction, HooksForAutoCompactor()),
      key_counter_(member->state(), &member->background(), metrics),
      token_use_sync_(OptionsForTokenUses(), tokens),
      memory_(options, member->memory(), member->engine(), member->state(), tokens) {
  if (options.max_sessions || options.session_ttl_ms) {
    session_limits_.emplace(options.max_sessions, options.session_ttl_ms, HooksForSessionLimits());
  }
  if (backup_place != nullptr) {
    const datadir::Recovered& recovered = member->recovered();
    continuous_backup_.emplace(
        options, identity_,
        ContinuousBackup::Parts{backup_place, member->engine(), member->state(),
                                recovered.log_store.get(), recovered.log.bytes,
                                &member->raft_loop(), &member->transport(), &space_,
                                member->memory()});
    AddMetrics(metrics, &*continuous_backup_, options.backup);
    api->cluster().SetAskForCopy(
        [this](uint64_t id) { return continuous_backup_->AskForCopy(id); });
  }
  AddPeriodicJobs();
  AddMetrics(metrics, &upkeep_);
  AddMetrics(metrics, &replica_check_);
  AddMetrics(metrics, member->engine(), &space_);
}

void Housekeeping::Start() {
  merges_.Start();
  upkeep_.Start();
  if (!options_.auth.jwt) token_use_sync_.Start();
  if (continuous_backup_) continuous_backup_->Start();
  periodic_.Start();
}

void Housekeeping::BeginStop() {
  key_counter_.Stop();
  if (!stopping_.exchange(true) && continuous_backup_) continuous_backup_->BeginStop();
}

void Housekeeping::FinishBackup() {
  if (continuous_backup_) continuous_backup_->Finish();
}

void Housekeeping::Stop() {
  BeginStop();
  periodic_.Stop();
  memory_.Stop();
  merges_.Stop();
  upkeep_.Stop();
}

void Housekeeping::OnApplied() {
  if (space_.IsStepUrgent() && !stopping_) WatchSpace(SpaceWatch::Clock::now());
  if (session_limits_) session_limits_->OnApplied(member_->state()->applied());
}

void Housekeeping::OnNotes(NodeId from, const peer::v1::Notes& notes) {
  if (notes.wall_ms() > 0) timekeeper_.OnClock(from, notes.wall_ms(), Timekeeper::Clock::now());
  if (notes.has_backup() && continuous_backup_ && from == member_->raft_loop().status().leader) {
    continuous_backup_->OnNote(notes.backup());
  }
}

void Housekeeping::AddToReport(raftkvpb::ReportResponse* report) const {
  report->set_history(EncodeClusterHistory(identity_.history->Get()));
  if (const auto location = backup::S3LocationOf(options_.backup.to)) {
    raftkvpb::BackupBucket* const s3 = report->mutable_backup_s3();
    s3->set_bucket(location->bucket);
    s3->set_endpoint(AsProtoText(location->endpoint));
    s3->set_region(location->region);
    s3->set_address_style(location->address_style);
  }
  if (!continuous_backup_) return;
  report->set_backup_place(AsProtoText(options_.backup.to.place));
  const BackupStats stats = continuous_backup_->stats();
  report->set_backup_error(AsProtoText(stats.error));
  for (const BackupTrouble& trouble : stats.troubles) {
    raftkvpb::BackupTrouble* const added = report->add_backup_troubles();
    added->set_fact(AsProtoText(trouble.fact));
    added->set_advice(trouble.advice);
    added->set_is_problem(trouble.is_problem);
  }
  for (const backup::ForeignSeries& series : stats.foreign) {
    raftkvpb::ForeignSeries* const added = report->add_foreign_series();
    added->set_name(series.name);
    added->set_description(AsProtoText(series.description));
    added->set_flag(series.flag);
    added->set_may_be_lost_data(series.may_be_lost_data);
  }
}

// Step by step, so that hashes don't wait behind it.
void Housekeeping::WarmUp() {
  member_->background().Post([this] {
    if (!stopping_ && member_->state()->WarmUpStep()) return WarmUp();
    is_warming_up_ = false;
  });
}

void Housekeeping::KeepTime() {
  const store::KvStore& state = *member_->state();
  TimekeeperView view;
  // Read first, so that the cluster's clock has followed what was applied before the term.
  view.term_start = state.term_start();
  const RaftStatus raft = member_->raft_loop().status();
  if (raft.membership == nullptr) return;
  if (raft.applied <= view.term_start.after_index) view.term_start = {};
  view.term = raft.term;
  view.leader = raft.leader;
  view.voters = raft.membership->voters;
  view.can_share = member_->raft_loop().feature_level() >= store::kFeatureLevelOfSharedCalendar;
  if (const store::Calendar calendar = state.calendar(); !calendar.empty()) {
    view.offset_ms = calendar.offset_ms();
  }
  const store::AppliedRecord applied = state.applied();
  view.applied = applied.position.index;
  view.revision = applied.revision;
  view.now = Timekeeper::Clock::now();
  view.wall_ms = static_cast<int64_t>(WallClockMs());
  if (raft.clock.known()) view.cluster_ms = raft.clock.Read(view.now);
  timekeeper_.Step(view);
  if (view.leader == identity_.id && view.term_start.term == view.term) {
    api_->cluster().NameHistory(view.term);
  }
}

TimekeeperHooks Housekeeping::HooksForTimekeeper() {
  TimekeeperHooks hooks;
  hooks.tell = [this](NodeId leader, int64_t wall_ms) {
    peer::v1::Notes notes;
    notes.set_wall_ms(wall_ms);
    member_->transport().SendNotes(leader, notes);
  };
  hooks.was_shared = [this] {
    return std::ranges::any_of(member_->state()->Members(), [](const etcdserverpb::Member& member) {
      return store::SharedCalendarOf(member.clock_note()).has_value();
    });
  };
  hooks.propose = [this](const store::ClockNote& note, Term term,
                         std::function<void(Status)> done) {
    api_->cluster().PublishClock(note, term, std::move(done));
  };
  return hooks;
}

void Housekeeping::AddPeriodicJobs() {
  using Time = PeriodicJobs::Clock::time_point;
  periodic_.Add([this, seconds = UpkeepDurations(metrics_, UpkeepTask::kSpace)](Time now) {
    WatchSpace(now);
    seconds->Observe(std::chrono::duration<double>(PeriodicJobs::Clock::now() - now).count());
  });
  periodic_.Add([this](Time now) { memory_.Step(now); });
  // Poll the feature level, because it also depends on membership changes that are not applied yet.
  periodic_.Add([this](Time) { api_->cluster().UpdateFeatureLevel(); });
  periodic_.Add([this](Time now) { replica_check_.Step(now); });
  periodic_.Add([this](Time now) { auto_compactor_.Step(now); });
  periodic_.Add([this](Time now) { key_counter_.Step(now); });
  periodic_.Add([this](Time) { migration_.Step(); });
  periodic_.Add([this](Time) { member_->lanes().EndAbandonedScans(); });
  periodic_.Add([this](Time now) { RemoveBrokenBackups(now); });
  periodic_.Add([this](Time now) { api_->activity().Step(now); });
  periodic_.Add([this](Time) { KeepTime(); });
  periodic_.Add([this](Time) {
    if (!member_->state()->is_warm() && !is_warming_up_.exchange(true)) WarmUp();
  });
  if (continuous_backup_) periodic_.Add([this](Time now) { continuous_backup_->TellMembers(now); });
  if (session_limits_) {
    periodic_.Add([this](Time now) { session_limits_->Step(member_->state()->applied(), now); });
  }
}

void Housekeeping::WatchSpace(PeriodicJobs::Clock::time_point now) {
  space_.Step(now);
  const auto membership = member_->raft_loop().status().membership;
  const size_t voters = membership == nullptr ? 1 : membership->voters.size();
  member_->raft_loop().LimitWrites(space_.WriteBytesLimit(voters));
}

// A backup keeps old files from being deleted, so none is kept while the disk is nearly full.
void Housekeeping::RemoveBrokenBackups(PeriodicJobs::Clock::time_point now) {
  const auto time = space_.level() == DiskSpace::kPlenty ? now - BackupTransfers::kKeepTime : now;
  if (!backups_.HasBrokenBefore(time)) return;
  member_->background().Post([this, time] { backups_.RemoveBrokenBefore(time); });
}

SpaceWatchHooks Housekeeping::HooksForSpace() {
  SpaceWatchHooks hooks;
  hooks.free_bytes = [this] { return member_->engine()->FreeBytes(); };
  hooks.unflushed_bytes = [this] { return member_->engine()->MemtableBytes(); };
  hooks.bytes_applied = [this] { return member_->raft_loop().bytes_applied(); };
  hooks.alarm_is_raised = [this] {
    return api_->alarms().Has(identity_.id, etcdserverpb::NOSPACE);
  };
  hooks.change_alarm = [this](bool raise) {
    api_->maintenance().ProposeAlarm(identity_.id, etcdserverpb::NOSPACE, raise);
  };
  return hooks;
}

LayoutMigrationHooks Housekeeping::HooksForMigration() {
  LayoutMigrationHooks hooks;
  hooks.has_values_to_move = [this] { return member_->state()->has_values_to_move(); };
  hooks.moved_bytes = [this] { return member_->state()->moved_value_bytes(); };
  hooks.is_complete = [this] {
    return member_->state()->applied().layout == store::ValueLayout::kApart;
  };
  hooks.free_bytes = [this] { return space_.free_bytes(); };
  hooks.move = [this](size_t bytes) { member_->apply_loop().MoveValues(bytes); };
  return hooks;
}

ReplicaCheckHooks Housekeeping::HooksForReplicaCheck() {
  ReplicaCheckHooks hooks;
  hooks.leads = [this] { return member_->raft_loop().status().role == raft::Role::kLeader; };
  hooks.others = [this] {
    std::set<NodeId> members = member_->raft_loop().status().membership->All();
    members.erase(identity_.id);
    return members;
  };
  hooks.hash_own = [this]() -> StatusOr<HashKvAnswer> {
    RAFTKV_ASSIGN_OR_RETURN(const store::KvStore::Hash hash,
                            member_->state()->HashAt(0, [this] { return stopping_.load(); }));
    return AnswerOf(hash, member_->state()->applied());
  };
  hooks.ask = [this](NodeId id, uint64_t revision) -> StatusOr<HashKvAnswer> {
    const std::optional<Url> url = member_->transport().AddressOf(id);
    if (!url) return Status(Code::kUnavailable, "its address is not known");
    HashKvQuestion question{
        {identity_.cluster_id, identity_.history}, identity_.id, id, *url, revision};
    question.dialer = peers_;
    return AskHashKv(question, [this] { return stopping_.load(); });
  };
  hooks.raise_alarm = [this](NodeId id) {
    api_->maintenance().ProposeAlarm(id, etcdserverpb::CORRUPT, /*raise=*/true);
  };
  hooks.post = [this](std::function<void()> work) { member_->background().Post(std::move(work)); };
  return hooks;
}

SessionLimitsHooks Housekeeping::HooksForSessionLimits() {
  SessionLimitsHooks hooks;
  hooks.leads = [this] { return member_->leads_in(); };
  hooks.propose = [this](const store::SessionLimits& limits, std::function<void(Status)> done) {
    api_->maintenance().ProposeSessionLimits(limits, std::move(done));
  };
  hooks.warn = [](const std::string& warning) { LogWarning("{}", warning); };
  return hooks;
}

AutoCompactorHooks Housekeeping::HooksForAutoCompactor() {
  AutoCompactorHooks hooks;
  hooks.leads = [this] { return member_->raft_loop().status().role == raft::Role::kLeader; };
  hooks.revision = [this] { return static_cast<uint64_t>(member_->state()->revision()); };
  hooks.compact = [this](uint64_t revision, const std::function<void(Status)>& done) {
    etcdserverpb::CompactionRequest request;
    request.set_revision(static_cast<int64_t>(revision));
    api_->kv().Compact(std::move(request), OwnContext(),
                       [done](Status status, etcdserverpb::CompactionResponse&&) { done(status); });
  };
  return hooks;
}

UpkeepHooks Housekeeping::HooksForUpkeep() {
  UpkeepHooks hooks;
  hooks.applied = [this] { return member_->state()->applied().position.index; };
  hooks.durable_applied = [this]() -> StatusOr<Index> {
    RAFTKV_ASSIGN_OR_RETURN(const store::AppliedRecord durable, member_->state()->DurableApplied());
    return durable.position.index;
  };
  hooks.bytes_applied = [this] { return member_->raft_loop().bytes_applied(); };
  hooks.apply_us = [this] { return member_->apply_loop().apply_cpu_us(); };
  hooks.log_first = [this] { return member_->raft_loop().status().first; };
  hooks.first_needed = [this] {
    const RaftStatus status = member_->raft_loop().status();
    // A follower may become the leader of a member that is behind.
    if (status.role != raft::Role::kLeader) return std::max(status.first, status.held_by_all + 1);
    return FirstNeeded(status.peers, status.first);
  };
  hooks.first_for_backup = [this] {
    return continuous_backup_ ? continuous_backup_->FirstNeeded() : Index();
  };
  hooks.flush = [this] { return member_->engine()->FlushKv(); };
  hooks.flush_log = [this] { return member_->engine()->FlushLog(); };
  hooks.cut = [this](Index index) { member_->raft_loop().CutLog(index); };
  hooks.deleted_to = [this] { return member_->log_writer().deleted_to(); };
  // A member that is getting a snapshot will need the entries that follow it.
  hooks.hold_cut = [this, hold = CatchUpHold()]() mutable {
    const bool is_sending = member_->snapshot_sender().sending();
    const uint64_t delivered = member_->snapshot_sender().stats().completed;
    const RaftStatus raft = member_->raft_loop().status();
    const bool catches_up = hold.Step(delivered, raft.peers, raft.commit, Upkeep::Clock::now());
    return is_sending || (catches_up && space_.level() == DiskSpace::kPlenty);
  };
  hooks.space = [this] { return space_.level(); };
  hooks.needs_small_flushes = [this] { return space_.needs_small_flushes(); };
  std::map<UpkeepTask, prometheus::Histogram*> durations;
  for (const UpkeepTask task : {UpkeepTask::kFlush, UpkeepTask::kFlushLog}) {
    durations[task] = UpkeepDurations(metrics_, task);
  }
  hooks.took = [durations](UpkeepTask task, double seconds) {
    durations.at(task)->Observe(seconds);
  };
  return hooks;
}

TokenUseSync::Options Housekeeping::OptionsForTokenUses() {
  TokenUseSync::Options options{identity_.data_dir,
                                options_.auth.token_ttl,
                                {identity_.cluster_id, identity_.history},
                                identity_.id,
                                peers_};
  options.auth_is_on = [this] { return member_->state()->auth()->enabled(); };
  options.other_members = [this] {
    std::map<NodeId, Url> others;
    for (const NodeId id : api_->cluster().AppliedConfiguration().All()) {
      const std::optional<Url> url = member_->transport().AddressOf(id);
      if (id != identity_.id && url) others.emplace(id, *url);
    }
    return others;
  };
  return options;
}

}  // namespace raftkv::server
