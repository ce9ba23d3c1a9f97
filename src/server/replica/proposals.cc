#include "server/replica/proposals.h"

#include <algorithm>
#include <utility>

#include "common/check.h"
#include "common/etcd_errors.h"

namespace raftkv::server {

void Proposals::Add(LogPosition position, ReplicaWrite* write) {
  proposed_.push_back({position, std::move(write->done), write->deadline});
  if (write->ends_at_commit) ending_at_commit_.push_back(position);
}

bool Proposals::Take(const Entry& entry, store::ApplyCallback* done) {
  while (!proposed_.empty() && proposed_.front().position.index < entry.index) {
    // Answered before, by timeout; an unanswered one would have been applied or dropped.
    RAFTKV_CHECK(!proposed_.front().done, "a waiting write was passed over");
    proposed_.pop_front();
  }
  if (proposed_.empty() || proposed_.front().position != entry.position()) return false;
  *done = std::move(proposed_.front().done);
  proposed_.pop_front();
  return true;
}

void Proposals::AnswerCommitted(const raft::Core& core) {
  std::erase_if(ending_at_commit_, [&](const LogPosition& position) {
    if (position.index > core.commit()) return false;
    const auto proposed = std::ranges::find(proposed_, position, &Proposed::position);
    if (proposed != proposed_.end() && proposed->done && core.log().Contains(position)) {
      std::exchange(proposed->done, nullptr)(store::ApplyResult());
    }
    return true;
  });
}

void Proposals::FailIf(const auto& has_failed, const Status& status) {
  for (Proposed& proposed : proposed_) {
    if (has_failed(proposed)) failures_->Fail(proposed.done, status);
  }
  std::erase_if(proposed_, [](const Proposed& proposed) { return !proposed.done; });
}

void Proposals::Expire(std::chrono::steady_clock::time_point now) {
  FailIf([now](const Proposed& each) { return each.deadline <= now; },
         OutcomeUnknown(ErrTimeout()));
}

void Proposals::FailDropped(const std::vector<LogPosition>& dropped) {
  FailIf([&](const Proposed& each) { return std::ranges::contains(dropped, each.position); },
         ErrDropped());
}

void Proposals::FailUpTo(Index last, const Status& status) {
  FailIf([last](const Proposed& each) { return each.position.index <= last; }, status);
}

}  // namespace raftkv::server
