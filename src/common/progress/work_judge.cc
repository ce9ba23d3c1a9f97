#include "common/progress/work_judge.h"

#include <algorithm>
#include <utility>

#include "common/mutation.h"

namespace raftkv {

bool WorkJudge::NeedsStates(const ThreadSamples& threads) const {
  return std::ranges::any_of(unfinished_, [&threads](const auto& each) {
    const Operation& operation = each.first;
    const auto found = threads.find(operation.thread);
    return found != threads.end() &&
           found->second.steps[static_cast<size_t>(operation.kind)] == operation.number;
  });
}

WorkDelays WorkJudge::Judge(ThreadSamples threads, std::chrono::milliseconds interval) {
  const std::map<Operation, Times> before = std::exchange(unfinished_, {});
  WorkDelays delays;
  for (const auto& [id, thread] : threads) {
    for (size_t kind = 0; kind < kWorkKinds; ++kind) {
      const Operation operation{id, static_cast<WorkKind>(kind), thread.steps[kind]};
      if (!thread.is_in(operation.kind)) continue;
      Times& times = unfinished_[operation];
      const auto seen = before.find(operation);
      if (seen == before.end()) continue;
      times = seen->second;
      times.age += interval;
      delays.oldest = std::max(delays.oldest, times.age);
      // If background work holds up other work, that work shows it.
      if (thread.worker != Worker::kForeground) continue;
      delays.blocked[kind] =
          std::max(delays.blocked[kind], Advance(operation, threads, interval, &times));
    }
  }
  earlier_ = std::move(threads);
  return delays;
}

// Returns for how long the operation counts as blocked.
std::chrono::milliseconds WorkJudge::Advance(const Operation& operation,
                                             const ThreadSamples& threads,
                                             std::chrono::milliseconds interval,
                                             Times* times) const {
  const ThreadSample& thread = threads.at(operation.thread);
  const bool is_running = thread.state == ThreadSample::State::kRunning;
  const bool is_in_io = thread.is_in_io() || Mutated(Mutation::kSleepBlamesDisk);
  // A thread in a MeteredWait runs only to poll.
  if (thread.waits_for == Worker::kForeground && (is_running || is_in_io)) {
    times->stalled = {};
    if (!is_running) times->in_io += interval;
    return times->in_io;
  }
  const Others others = LookAtOthers(operation, threads);
  if (others == Others::kMakingProgress) times->stalled = {};
  if (others <= Others::kInLongIo) times->stalled += interval;
  // A short wait that no I/O explains is for a lock whose holder lacks a processor. A long one may
  // be a deadlock.
  constexpr std::chrono::seconds kUnexplainedMax(1);
  const bool counts = others == Others::kInLongIo || times->stalled >= kUnexplainedMax;
  return counts ? times->in_io + times->stalled : times->in_io;
}

WorkJudge::Others WorkJudge::LookAtOthers(const Operation& operation,
                                          const ThreadSamples& threads) const {
  const Worker awaited = threads.at(operation.thread).waits_for;
  const auto may_wait_for = [&](const ThreadSample& other) {
    if (awaited != Worker::kForeground) return other.worker == awaited;
    // The two writers share RocksDB's write queue, and the log's memtables can fill up.
    if (operation.kind != WorkKind::kLog) return other.is_in(WorkKind::kLog);
    return other.worker == Worker::kFlush ||
           (other.is_in(WorkKind::kApply) && other.waits_for == Worker::kForeground);
  };
  Others others = Others::kIdle;
  for (const auto& [id, other] : threads) {
    if (id == operation.thread || !may_wait_for(other)) continue;
    const auto earlier = earlier_.find(id);
    const bool has_moved = earlier == earlier_.end() || earlier->second.io_steps != other.io_steps;
    const bool is_running = other.state == ThreadSample::State::kRunning;
    // The log goes on while applying hangs, so its progress proves nothing.
    if (!other.is_in(WorkKind::kLog) && (has_moved || (is_running && !other.is_in_io()))) {
      return Others::kMakingProgress;
    }
    if (has_moved) continue;
    if (is_running) others = Others::kComputing;
    if (other.is_in_io()) others = std::max(others, Others::kInLongIo);
  }
  return others;
}

}  // namespace raftkv
