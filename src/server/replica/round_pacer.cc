#include "server/replica/round_pacer.h"

#include <algorithm>
#include <utility>

#include "server/replica/batch_limits.h"

namespace raftkv::server {

RoundPacer::Time RoundPacer::NextRound(size_t waiting) const {
  // A write then waits on average for one and a half times as long as its commit takes.
  constexpr int kCommitTimesPerRound = 3;
  const size_t writers = std::ranges::max(writers_);
  // With so many, rounds are large by themselves, and should overlap.
  if (writers > SmallBatch::kCommandsMax) return Time::min();
  if (!awaited_.none()) return last_round_ + spacing_max_;
  if (waiting >= writers) return Time::min();
  return last_round_ + std::min<Time::duration>(kCommitTimesPerRound * commit_time_, spacing_max_);
}

void RoundPacer::OnRound(size_t writes, Index last, Time now) {
  last_round_ = now;
  under_way_ += writes;
  if (!awaited_.none()) return;
  awaited_ = last;
  awaited_since_ = now;
}

void RoundPacer::OnCommit(Index commit, size_t waiting, Time now) {
  if (awaited_.none() || commit < awaited_) return;
  awaited_ = Index();
  // One stalled sync must not slow down the rounds that follow it.
  const auto took = std::min<Time::duration>(now - awaited_since_, spacing_max_);
  commit_time_ += (took - commit_time_) / 8;
  writers_[commits_++ % writers_.size()] = std::exchange(under_way_, 0) + waiting;
}

}  // namespace raftkv::server
