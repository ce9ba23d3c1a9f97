#include "server/upkeep/upkeep.h"

#include <pthread.h>

#include <algorithm>
#include <utility>

#include "common/events/events.h"
#include "common/log.h"
#include "common/stop.h"

namespace raftkv::server {
namespace {

constexpr auto kStepEvery = std::chrono::milliseconds(100);
constexpr uint64_t kCutStepMax = 200'000;

double Seconds(Upkeep::Clock::time_point since) {
  return std::chrono::duration<double>(Upkeep::Clock::now() - since).count();
}

}  // namespace

Upkeep::Upkeep(const UpkeepOptions& options, UpkeepHooks hooks)
    : options_(options), hooks_(std::move(hooks)) {}

void Upkeep::Start() {
  thread_ = std::jthread([this](const std::stop_token& stop) {
    pthread_setname_np(pthread_self(), "upkeep");
    while (!stop.stop_requested()) {
      Step(Clock::now());
      WaitForStop(stop, kStepEvery);
    }
  });
}

void Upkeep::Stop() {
  thread_.request_stop();
  if (thread_.joinable()) thread_.join();
}

void Upkeep::Step(Clock::time_point now) {
  const DiskSpace space_before = std::exchange(space_, hooks_.space());
  if (space_before != DiskSpace::kFull && space_ == DiskSpace::kFull) {
    // Restart the tidying: flush the applied state and cut the log. Otherwise the latest entries
    // would go to a table of the log first, and stay there until the next tidying.
    is_tidying_ = false;
    tidied_when_full_ = Index();
    next_tidy_ = now;
  }
  durable_before_ = durable_;
  const StatusOr<Index> durable = hooks_.durable_applied();
  if (durable.ok()) durable_ = *durable;
  const Index applied = hooks_.applied();
  const uint64_t bytes = hooks_.bytes_applied();
  bytes_.Sample(applied, bytes);
  apply_us_.Sample(applied, hooks_.apply_us());
  tail_bytes_.Sample(applied, bytes);
  idle_tail_bytes_.Sample(applied, bytes);
  wal_bytes_.Sample(applied, bytes);
  const bool begins_tidying = !is_tidying_ && TidyIsDue(applied, now);
  is_tidying_ = is_tidying_ || begins_tidying;
  FlushIfDue(applied, /*is_forced=*/begins_tidying && applied > durable_);
  CutIfDue();
  FlushLogIfDue();
}

// The log and the WAL may take several times the reserve, so they are kept small before the alarm.
bool Upkeep::TidyIsDue(Index applied, Clock::time_point now) {
  constexpr auto kPauseWhenFull = std::chrono::seconds(2);
  if (space_ == DiskSpace::kFull && applied > tidied_when_full_ && now >= next_tidy_) {
    tidied_when_full_ = applied;
    next_tidy_ = now + kPauseWhenFull;
    return true;
  }
  return tidy_asked_.exchange(false) ||
         (hooks_.needs_small_flushes() &&
          wal_bytes_.After(log_flushed_up_to_) >= options_.small_flush_bytes);
}

void Upkeep::FlushIfDue(Index applied, bool is_forced) {
  const ReplayCost cost{bytes_.After(durable_), apply_us_.After(durable_)};
  if (!is_forced && !FlushIsDue(options_.flush, applied, durable_, cost)) return;
  const auto begin = Clock::now();
  const Status flushed = hooks_.flush();
  const double seconds = Seconds(begin);
  if (!flushed.ok()) {
    LogEvent(EventKind::kStorage, LogLevel::kError, "can't flush the applied state: {}",
             flushed.message());
    return;
  }
  LogDebug("flushed the applied state index={} seconds={:.3f}", applied.value(), seconds);
  const StatusOr<Index> durable = hooks_.durable_applied();
  if (durable.ok()) durable_ = *durable;
  hooks_.took(UpkeepTask::kFlush, seconds);
  std::lock_guard lock(mutex_);
  ++stats_.flushes;
  stats_.flush_seconds += seconds;
}

// How many entries to keep behind the durable state: fewer where they are large, unless a follower
// still needs them.
uint64_t Upkeep::TailEntries() {
  const uint64_t most = EntriesOf(options_.log_tail_bytes, &tail_bytes_);
  const uint64_t idle = EntriesOf(options_.log_tail_bytes_idle, &idle_tail_bytes_);
  const Index needed = hooks_.first_needed();
  const uint64_t behind = needed.none() || needed > durable_ ? 0 : durable_ - needed + 1;
  return std::min(most, space_ == DiskSpace::kFull ? behind : std::max(idle, behind));
}

// Before the durable state, the last entries that hold `bytes`.
uint64_t Upkeep::EntriesOf(uint64_t bytes, ReplayMeter* meter) const {
  const Index far = meter->Back(bytes);
  if (far.none()) return options_.log_tail_entries;
  return std::min(options_.log_tail_entries, durable_ > far ? durable_ - far : 0);
}

void Upkeep::CutIfDue() {
  CutState state;
  state.first = hooks_.log_first();
  state.durable_applied = durable_;
  state.tail = TailEntries();
  state.step_min = std::max<uint64_t>(1, state.tail / 4);
  state.step_max = std::max(kCutStepMax, state.step_min);
  const Index for_backup = hooks_.first_for_backup ? hooks_.first_for_backup() : Index();
  if (!for_backup.none() && for_backup <= durable_) {
    state.tail = std::max(state.tail, durable_ - for_backup + 1);
  }
  const Index target = CutTarget(state);
  // One that was asked for and does not show yet is on its way.
  if (hooks_.hold_cut() || target.none() || target <= cut_asked_) return;
  hooks_.cut(target);
  cut_asked_ = target;
}

// Once kv is flushed, what keeps the WAL is the memtables of the log and of raft_meta, and a start
// reads all of the WAL. So they are flushed as well, but later: by then the log is cut, and the
// entries that went are not written out to a table only to be deleted from it.
void Upkeep::FlushLogIfDue() {
  if (!LogFlushIsDue()) return;
  const Index applied = hooks_.applied();
  const auto begin = Clock::now();
  const Status flushed = hooks_.flush_log();
  if (!flushed.ok()) {
    LogEvent(EventKind::kStorage, LogLevel::kError, "can't flush the log: {}", flushed.message());
    return;
  }
  log_flushed_at_ = durable_;
  log_flushed_up_to_ = applied;
  hooks_.took(UpkeepTask::kFlushLog, Seconds(begin));
  std::lock_guard lock(mutex_);
  ++stats_.log_flushes;
  if (!std::exchange(is_tidying_, false)) return;
  ++stats_.tidyings;
  stats_.tidied_to = hooks_.deleted_to();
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
  const bool is_deleted = cut_asked_ < hooks_.deleted_to();
  if (!is_deleted && ++waited_for_cut_ < kStepsMax) return false;
  waited_for_cut_ = 0;
  return true;
}

UpkeepStats Upkeep::stats() const {
  std::lock_guard lock(mutex_);
  return stats_;
}

}  // namespace raftkv::server
