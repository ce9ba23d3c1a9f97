#include "backup/planner.h"

#include <algorithm>

namespace raftkv::backup {
namespace {

constexpr uint64_t kOneMinuteMs = 60'000;

// Each try flushes the state and may read and send all of it, so they get rare.
uint64_t PauseAfter(int failures, uint64_t max_ms) {
  return failures == 0 ? 0 : std::min(uint64_t{1000} << std::min(failures, 20), max_ms);
}

}  // namespace

Pace::Pace(uint64_t lag_ms, uint64_t retention_ms, uint64_t check_every_ms, bool is_bucket) {
  // A minute with the default lag. Whoever wants a shorter lag wants to hear of trouble sooner.
  const uint64_t unit_ms = std::min(6 * lag_ms, kOneMinuteMs);
  const uint64_t longest_ms = std::min(retention_ms / 4, check_every_ms);
  // A third of the time each for waiting, for an election, and for writing.
  round_ms = lag_ms / 3;
  quiet_ms = is_bucket ? unit_ms : 0;
  retry_ms = std::min(unit_ms / 2, longest_ms);
  pass_ms = is_bucket ? std::min(10 * unit_ms, longest_ms) : retry_ms;
  idle_pass_ms = is_bucket ? std::min(30 * unit_ms, longest_ms) : retry_ms;
  trial_ms = std::min(is_bucket ? 20 * unit_ms : unit_ms, check_every_ms);
  grace_ms = 5 * unit_ms;
}

bool Planner::BeginCopy(bool is_due, uint64_t now_ms) {
  if (is_copying_) return false;
  is_copying_ = asked_ > tried_ ||
                ((is_due || needs_repair_ || has_failed_copy()) && now_ms >= next_copy_ms_);
  if (is_copying_) begun_ = asked_;
  return is_copying_;
}

void Planner::OnCopyEnd(CopyEnd end, uint64_t now_ms) {
  is_copying_ = false;
  if (end == CopyEnd::kCancelled) return;
  tried_ = begun_;
  failed_copies_ = end == CopyEnd::kFailed ? failed_copies_ + 1 : 0;
  next_copy_ms_ = now_ms + PauseAfter(failed_copies_, 8 * kOneMinuteMs);
  if (end == CopyEnd::kFailed) return;
  needs_repair_ = false;
  ++events_.copies;
  events_.ticket = begun_;
}

bool Planner::BeginPass(Index end, uint64_t now_ms) {
  const uint64_t due_ms = end == passed_end_ ? next_idle_pass_ms_ : next_pass_ms_;
  if (is_passing_ || (events_ == seen_ && now_ms < due_ms)) return false;
  is_passing_ = true;
  seen_ = events_;
  passed_end_ = end;
  return true;
}

void Planner::OnVerdict(Verdict verdict, uint64_t now_ms) {
  const bool is_whole = verdict == Verdict::kWhole;
  next_pass_ms_ = now_ms + (is_whole ? pace_.pass_ms : pace_.retry_ms);
  next_idle_pass_ms_ = now_ms + (is_whole ? pace_.idle_pass_ms : pace_.retry_ms);
  if (verdict == Verdict::kUnknown) return;
  judged_ = seen_;
  is_damaged_ = !is_whole;
  if (is_whole) {
    needs_repair_ = false;
    repairs_ = 0;
  } else if (!needs_repair_ && !has_unread_copy()) {
    needs_repair_ = true;
    next_copy_ms_ = std::max(next_copy_ms_, now_ms + PauseAfter(repairs_++, 60 * kOneMinuteMs));
  }
}

}  // namespace raftkv::backup
