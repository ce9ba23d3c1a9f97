#include "server/upkeep/upkeep.h"

#include <algorithm>
#include <utility>

#include "common/events/events.h"
#include "common/log.h"
#include "common/mutation.h"

namespace raftkv::server {
namespace {

constexpr uint64_t kCutStepMax = 200'000;

// Returns how many entries a follower can apply in far less time than a snapshot takes.
uint64_t EntriesWorthKeeping(uint64_t snapshot_bytes) {
  constexpr uint64_t kSnapshotBytesPerEntry = 8 << 10;
  constexpr uint64_t kEntriesMax = 100'000;  // A start checks the whole log.
  return std::min(snapshot_bytes / kSnapshotBytesPerEntry, kEntriesMax);
}

}  // namespace

void Upkeep::Step(DiskSpace space, bool needs_small_flushes) {
  const Clock::time_point now = executor_->Now();
  const DiskSpace space_before = std::exchange(space_, space);
  if (space_before != DiskSpace::kFull && space_ == DiskSpace::kFull) {
    // Restart the tidying: flush the applied state and cut the log. Otherwise the latest entries
    // would go to a table of the log first, and stay there until the next tidying.
    is_tidying_ = false;
    tidied_when_full_ = Index();
    next_tidy_ = now;
  }
  durable_before_ = durable_;
  const StatusOr<Index> durable = member_->DurableApplied();
  if (durable.ok()) durable_ = *durable;
  const Index applied = member_->applied().position.index;
  if (applied_at_start_.none()) applied_at_start_ = applied;
  const uint64_t bytes = member_->bytes_applied();
  bytes_.Sample(applied, bytes);
  apply_us_.Sample(applied, member_->progress().apply_us);
  tail_bytes_.Sample(applied, bytes);
  idle_tail_bytes_.Sample(applied, bytes);
  wal_bytes_.Sample(applied, bytes);
  const bool begins_tidying = !is_tidying_ && TidyIsDue(applied, now, needs_small_flushes);
  is_tidying_ = is_tidying_ || begins_tidying;
  FlushIfDue(applied, /*is_forced=*/begins_tidying && applied > durable_);
  CutIfDue(executor_->Now());  // The flush may have taken long.
  FlushLogIfDue();
}

// The log and the WAL may take several times the reserve, so they are kept small before the alarm.
bool Upkeep::TidyIsDue(Index applied, Clock::time_point now, bool needs_small_flushes) {
  constexpr auto kPauseWhenFull = std::chrono::seconds(2);
  if (space_ == DiskSpace::kFull && applied > tidied_when_full_ && now >= next_tidy_) {
    tidied_when_full_ = applied;
    next_tidy_ = now + kPauseWhenFull;
    return true;
  }
  return tidy_asked_.exchange(false) ||
         (needs_small_flushes &&
          wal_bytes_.After(log_flushed_up_to_) >= options_.small_flush_bytes);
}

void Upkeep::FlushIfDue(Index applied, bool is_forced) {
  const ReplayCost cost{bytes_.After(durable_), apply_us_.After(durable_)};
  if (!is_forced && !FlushIsDue(options_.flush, applied, durable_, cost)) return;
  const auto begin = executor_->Now();
  const Status flushed = member_->FlushState();
  const double seconds = SecondsSince(begin);
  if (!flushed.ok()) {
    LogEvent(EventKind::kStorage, LogLevel::kError, "can't flush the applied state: {}",
             flushed.message());
    return;
  }
  LogDebug("flushed the applied state index={} seconds={:.3f}", applied.value(), seconds);
  const StatusOr<Index> durable = member_->DurableApplied();
  if (durable.ok()) durable_ = *durable;
  options_.on_timed(UpkeepTask::kFlush, seconds);
  std::lock_guard lock(mutex_);
  ++stats_.flushes;
  stats_.flush_seconds += seconds;
}

// How many entries to keep behind the durable state: fewer where they are large, unless a follower
// still needs them.
uint64_t Upkeep::TailEntries(const ReplicaStatus& raft) {
  const uint64_t most = EntriesOf(options_.log_tail_bytes, &tail_bytes_);
  uint64_t entries_max = options_.log_tail_entries;
  const uint64_t idle =
      std::min(entries_max, EntriesOf(options_.log_tail_bytes_idle, &idle_tail_bytes_));
  // A follower may become the leader of a member that is behind.
  const Index needed = raft.role == raft::Role::kLeader
                           ? FirstNeeded(raft.peers, raft.first)
                           : std::max(raft.first, raft.held_by_all + 1);
  const uint64_t behind = needed.none() || needed > durable_ ? 0 : durable_ - needed + 1;
  // More entries are of no use to a member that is known to need a snapshot anyway.
  const bool is_too_late = raft.role != raft::Role::kLeader && !raft.held_by_all.none() &&
                           raft.held_by_all + 1 < raft.first;
  if (behind > entries_max && !is_too_late && space_ == DiskSpace::kPlenty) {
    // Entries from before the start have no known size, so they could exceed the limit on bytes.
    const uint64_t measured = durable_ > applied_at_start_ ? durable_ - applied_at_start_ : 0;
    entries_max =
        std::max(entries_max, std::min(measured, EntriesWorthKeeping(options_.snapshot_bytes())));
  }
  return std::min(
      {most, entries_max, space_ == DiskSpace::kFull ? behind : std::max(idle, behind)});
}

// Before the durable state, the last entries that hold `bytes`.
uint64_t Upkeep::EntriesOf(uint64_t bytes, ReplayMeter* meter) const {
  const Index far = meter->Back(bytes);
  if (far.none()) return UINT64_MAX;
  return durable_ > far ? durable_ - far : 0;
}

void Upkeep::CutIfDue(Clock::time_point now) {
  // A member that is getting a snapshot will need the entries that follow it.
  const MemberProgress progress = member_->progress();
  const ReplicaStatus raft = member_->status();
  const bool catches_up = hold_.Step(progress.snapshots_delivered, raft.peers, raft.commit, now);
  const bool is_held = progress.is_sending_snapshot || (catches_up && space_ == DiskSpace::kPlenty);
  CutState state;
  state.first = raft.first;
  state.durable_applied = durable_;
  state.tail = TailEntries(raft);
  state.step_min = std::max<uint64_t>(1, state.tail / 4);
  state.step_max = std::max(kCutStepMax, state.step_min);
  const Index for_backup = options_.first_for_backup();
  if (!for_backup.none() && for_backup <= durable_ && !Mutated(Mutation::kCutIgnoresBackup)) {
    state.tail = std::max(state.tail, durable_ - for_backup + 1);
  }
  const Index target = CutTarget(state);
  // One that was asked for and does not show yet is on its way.
  if (is_held || target.none() || target <= cut_asked_) return;
  member_->CutLog(target);
  cut_asked_ = target;
}

// Once kv is flushed, what keeps the WAL is the memtables of the log and of raft_meta, and a start
// reads all of the WAL. So they are flushed as well, but later: by then the log is cut, and the
// entries that went are not written out to a table only to be deleted from it.
void Upkeep::FlushLogIfDue() {
  if (!LogFlushIsDue()) return;
  const Index applied = member_->applied().position.index;
  const auto begin = executor_->Now();
  const Status flushed = member_->FlushLog();
  if (!flushed.ok()) {
    LogEvent(EventKind::kStorage, LogLevel::kError, "can't flush the log: {}", flushed.message());
    return;
  }
  log_flushed_at_ = durable_;
  log_flushed_up_to_ = applied;
  options_.on_timed(UpkeepTask::kFlushLog, SecondsSince(begin));
  const Index deleted_to = member_->progress().log_deleted_to;
  std::lock_guard lock(mutex_);
  ++stats_.log_flushes;
  if (!std::exchange(is_tidying_, false)) return;
  ++stats_.tidyings;
  stats_.tidied_to = deleted_to;
}

bool Upkeep::LogFlushIsDue() {
  // This count grows only with a flush of kv, right after which the log is shortest.
  const uint64_t entries = durable_ > log_flushed_at_ ? durable_ - log_flushed_at_ : 0;
  const bool has_grown = entries >= options_.log_flush_entries ||
                         wal_bytes_.After(log_flushed_up_to_) >= options_.log_flush_bytes;
  if (durable_ != durable_before_) return false;
  if (!is_tidying_ && (durable_ == log_flushed_at_ || !has_grown)) return false;
  // A cut that does not come must not keep the WAL for ever.
  constexpr int kStepsMax = 20;
  const bool is_deleted = cut_asked_ < member_->progress().log_deleted_to;
  if (!is_deleted && ++waited_for_cut_ < kStepsMax) return false;
  waited_for_cut_ = 0;
  return true;
}

double Upkeep::SecondsSince(Clock::time_point begin) const {
  return std::chrono::duration<double>(executor_->Now() - begin).count();
}

UpkeepStats Upkeep::stats() const {
  std::lock_guard lock(mutex_);
  return stats_;
}

}  // namespace raftkv::server
