#include "server/backup/continuous_backup.h"

#include <pthread.h>

#include <algorithm>
#include <future>
#include <utility>

#include "common/log.h"
#include "common/random_id.h"
#include "common/stop.h"

namespace raftkv::server {
namespace {

constexpr auto kBackupStepEvery = std::chrono::milliseconds(100);
// Under load, changes are shipped between the rounds too. Members can then delete most of their log
// before RocksDB writes it to tables.
constexpr auto kEarlyShippingPause = std::chrono::milliseconds(500);
constexpr uint64_t kEarlyShippingBytes = 1 << 20;

// Reports a temporary state of the cluster, which does not count as a failure of the backup.
Status ErrNotNow() { return {Code::kCancelled, "this member can't vouch for its state now"}; }

}  // namespace

ContinuousBackup::ContinuousBackup(const ServerOptions& options, const Parts& parts)
    : options_(options),
      parts_(parts),
      progress_({Clock::now(), parts.state->applied().position.index, parts.log_bytes},
                options.backup.log_bytes_max),
      copier_({options.snapshot_rate_bytes, options.backup.retention_ms, options.backup.lag_ms,
               [this] { return MayCopy(); }, [this] { AskForRound(); }},
              parts.place, &progress_),
      shipper_({options.cluster_id, options.backup.full_every_ms}, parts.place, this) {}

uint64_t ContinuousBackup::Random() { return RandomId(); }

void ContinuousBackup::Start() {
  thread_ = std::jthread([this](const std::stop_token& stop) { Run(stop); });
}

void ContinuousBackup::Finish(std::chrono::milliseconds patience) {
  stopping_ = true;
  if (!thread_.joinable() || parts_.raft_loop->status().role != raft::Role::kLeader) return;
  const uint64_t round = AskForRound();
  std::unique_lock lock(mutex_);
  changed_.wait_for(lock, patience, [&] { return rounds_answered_ >= round; });
}

void ContinuousBackup::Stop() {
  stopping_ = true;
  thread_.request_stop();
  parts_.place->Cancel();
  if (thread_.joinable()) thread_.join();
  copier_.Stop();
}

uint64_t ContinuousBackup::AskForRound() {
  std::lock_guard lock(mutex_);
  changed_.notify_all();
  return ++rounds_asked_;
}

void ContinuousBackup::Run(const std::stop_token& stop) {
  pthread_setname_np(pthread_self(), "backup");
  std::unique_lock lock(mutex_);
  while (!stop.stop_requested()) {
    const uint64_t asked = rounds_asked_;
    const bool is_asked = asked > rounds_answered_;
    lock.unlock();
    Step(is_asked, stop);
    lock.lock();
    rounds_answered_ = asked;
    changed_.notify_all();
    changed_.wait_for(lock, stop, kBackupStepEvery, [&] { return rounds_asked_ > asked; });
  }
}

void ContinuousBackup::Step(bool is_asked, const std::stop_token& stop) {
  const Clock::time_point now = Clock::now();
  // Every member does this at its start, so that none makes the directory again after it has gone.
  if (!is_prepared_ && now >= next_round_) {
    const Status prepared = parts_.place->Prepare();
    is_prepared_ = prepared.ok();
    NoteOutcome(prepared, now);
    if (!is_prepared_) next_round_ = now + std::chrono::seconds(1);
  }
  if (!is_prepared_) return;
  const RaftStatus raft = parts_.raft_loop->status();
  const Term term = raft.role == raft::Role::kLeader ? raft.term : Term();
  if (term != term_) {
    term_ = term;
    shipper_.Forget();
    copier_.ForgetForeign();
    is_under_way_ = false;
    next_round_ = now;
    progress_.SetError(BackupProgress::Work::kChanges, "");
    progress_.SetError(BackupProgress::Work::kCopies, "");
  }
  if (term.none()) return;
  const uint64_t bytes_applied = parts_.raft_loop->bytes_applied();
  Status status;
  if (is_asked || now >= next_round_) {
    status = Round(raft, stop);
    if (status.code() == Code::kCancelled) return;
    // Otherwise a shorter retention could not make room in a full place.
    if (status.code() == Code::kResourceExhausted && !shipper_.series().empty() &&
        copier_.is_idle()) {
      copier_.TidyIfDue(shipper_.series(), now);
    }
    // A third of the time each for waiting, for an election, and for writing.
    const auto pause = std::chrono::milliseconds(options_.backup.lag_ms / 3);
    next_round_ = now + (status.ok() ? pause : std::min(pause, std::chrono::milliseconds(1000)));
  } else if (is_under_way_ && now >= next_early_ &&
             bytes_applied - bytes_applied_at_shipping_ >= kEarlyShippingBytes) {
    status = shipper_.Ship(parts_.state->applied());
    if (status.ok()) NoteShipped();
  } else {
    return;
  }
  is_under_way_ = status.ok();
  next_early_ = now + kEarlyShippingPause;
  bytes_applied_at_shipping_ = bytes_applied;
  NoteOutcome(status, now);
}

Status ContinuousBackup::AwaitBarrier(const std::stop_token& stop) {
  const auto passed = std::make_shared<std::promise<bool>>();
  std::future<bool> result = passed->get_future();
  parts_.raft_loop->ReadBarrier([passed](const Status& status) { passed->set_value(status.ok()); },
                                {}, /*internal=*/true);
  while (result.wait_for(kBackupStepEvery) != std::future_status::ready) {
    if (stop.stop_requested()) return ErrStopRequested();
  }
  return result.get() ? Status::Ok() : ErrNotNow();
}

Status ContinuousBackup::Round(const RaftStatus& raft, const std::stop_token& stop) {
  if (!raft.clock.known() || calendar().empty()) return ErrNotNow();
  const Clock::time_point at = Clock::now();
  RAFTKV_RETURN_IF_ERROR(AwaitBarrier(stop));
  // The cluster's clock may have jumped while the entries of earlier terms were applied.
  const uint64_t clock_ms = parts_.raft_loop->status().clock.Read(at);
  const store::AppliedRecord applied = parts_.state->applied();
  if (applied.awaits_raise) return ErrNotNow();
  RAFTKV_ASSIGN_OR_RETURN(const backup::Latest latest, shipper_.ShipAndMark(applied, clock_ms));
  NoteShipped();
  copier_.LookForForeignIfDue(shipper_.series(), at);
  const bool is_whole = !shipper_.copies().empty() &&
                        shipper_.copies().back().position.index != copier_.broken_after();
  if (is_whole) {
    progress_.SetRestorable(latest.time_ms(), at);
  } else if (had_copy_in_ == shipper_.series()) {
    progress_.SetRestorable(0, at);
  }
  if (is_whole) had_copy_in_ = shipper_.series();
  if (stopping_ || !copier_.is_idle()) return Status::Ok();
  // Deleting comes first where it is due, because it may be what makes room for a copy.
  if (is_whole) copier_.TidyIfDue(shipper_.series(), at);
  if (copier_.is_idle() && (!is_whole || shipper_.IsCopyDue(clock_ms)) && copier_.MayTryCopy(at)) {
    const Status begun = BeginCopy();
    if (!begun.ok() && begun.code() != Code::kCancelled) copier_.NoteFailedCopy(begun);
  }
  return Status::Ok();
}

void ContinuousBackup::NoteShipped() {
  progress_.SetShipped(shipper_.end());
  const uint64_t written = shipper_.bytes_written();
  progress_.AddWritten(written - std::exchange(bytes_counted_, written), /*copies=*/0);
}

Status ContinuousBackup::BeginCopy() {
  RAFTKV_RETURN_IF_ERROR(MayCopy());
  RAFTKV_ASSIGN_OR_RETURN(
      std::shared_ptr<Backup> state,
      Backup::Take(parts_.engine, options_.data_dir, BackupScope::kApplied, BackupFormat::kRaftkv));
  const std::string series = shipper_.series();
  RAFTKV_RETURN_IF_ERROR(shipper_.Ship(state->header().applied));
  NoteShipped();
  if (shipper_.series() == series) copier_.Copy(series, std::move(state));
  return Status::Ok();
}

Status ContinuousBackup::MayCopy() const {
  if (stopping_ || parts_.raft_loop->status().role != raft::Role::kLeader) return ErrNotNow();
  if (parts_.state->raised_alarms().corrupt) {
    return {Code::kCorruption, "the alarm CORRUPT is raised, so this member's data may be wrong"};
  }
  // A copy keeps the files that it reads from being deleted.
  if (parts_.space->level() == DiskSpace::kFull) {
    return {Code::kResourceExhausted, "the disk of " + options_.data_dir + " is nearly full"};
  }
  return Status::Ok();
}

void ContinuousBackup::NoteOutcome(const Status& status, Clock::time_point now) {
  if (status.code() == Code::kCancelled) return;
  progress_.SetError(BackupProgress::Work::kChanges, status.message());
  if (status.ok() && !logged_error_.empty()) LogInfo("the backup works again");
  if (!status.ok() && (logged_error_.empty() || now >= next_log_)) {
    LogError("can't back up: {}", status.message());
    next_log_ = now + std::chrono::minutes(1);
  }
  logged_error_ = status.message();
}

void ContinuousBackup::TellMembers(Clock::time_point now) {
  const RaftStatus raft = parts_.raft_loop->status();
  if (raft.role != raft::Role::kLeader) return;
  peer::v1::Notes notes;
  *notes.mutable_backup() = progress_.ToNote(now);
  if (now < next_tell_ && notes.backup().index() == told_index_ &&
      notes.backup().restorable_ms() == told_restorable_ms_) {
    return;
  }
  told_index_ = notes.backup().index();
  told_restorable_ms_ = notes.backup().restorable_ms();
  next_tell_ = now + std::chrono::seconds(1);
  for (const raft::PeerStatus& peer : raft.peers) parts_.transport->SendNotes(peer.id, notes);
}

Index ContinuousBackup::FirstNeeded() {
  return progress_.FirstNeeded(log_first(), parts_.state->applied().position.index,
                               parts_.raft_loop->bytes_applied(),
                               parts_.space->level() != DiskSpace::kPlenty);
}

}  // namespace raftkv::server
