// Tells from samples of the threads whether a long operation is blocked, or only busy. It has no
// threads and no clock.
//
// An operation is blocked while it sleeps in its own I/O. If it sleeps elsewhere, it waits for another
// thread, and is blocked only for as long as that one makes no progress.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <map>

#include "common/progress/work_delays.h"

namespace raftkv {

// Says what a thread is for.
enum class Worker : uint8_t {
  kForeground,  // clients wait for its operations
  kFlush,
  kMerge,
  kOtherBackground,
};

struct ThreadSample {
  enum class State : uint8_t {
    kRunning,  // or waiting for a processor
    kSleeping,
    kInDiskWait,  // as the kernel sees it, which includes page faults
  };

  // These count beginnings and ends, so they are odd during an operation of that kind, or during I/O.
  std::array<uint64_t, kWorkKinds> steps{};
  uint64_t io_steps = 0;
  Worker waits_for = Worker::kForeground;  // another value only within a MeteredWait
  Worker worker = Worker::kForeground;
  State state = State::kSleeping;

  bool is_in(WorkKind kind) const { return steps[static_cast<size_t>(kind)] % 2 == 1; }
  bool is_in_io() const { return io_steps % 2 == 1 || state == State::kInDiskWait; }
};
using ThreadSamples = std::map<int, ThreadSample>;  // by thread id

// Not thread-safe.
class WorkJudge {
 public:
  // Returns whether an operation has lasted since the last sample. If none has, Judge ignores
  // `worker` and `state`, which are costly to find out.
  bool NeedsStates(const ThreadSamples& threads) const;
  WorkDelays Judge(ThreadSamples threads, std::chrono::milliseconds interval);

 private:
  struct Operation {
    int thread = 0;
    WorkKind kind = WorkKind::kRead;
    uint64_t number = 0;
    auto operator<=>(const Operation&) const = default;
  };
  struct Times {
    std::chrono::milliseconds age{0};
    std::chrono::milliseconds in_io{0};
    std::chrono::milliseconds stalled{0};  // since the threads that it waits for made progress
  };
  // Says what the threads that an operation may wait for are doing. A later value takes precedence.
  enum class Others : uint8_t { kIdle, kInLongIo, kComputing, kMakingProgress };

  Others LookAtOthers(const Operation& operation, const ThreadSamples& threads) const;
  std::chrono::milliseconds Advance(const Operation& operation, const ThreadSamples& threads,
                                    std::chrono::milliseconds interval, Times* times) const;

  ThreadSamples earlier_;
  std::map<Operation, Times> unfinished_;
};

}  // namespace raftkv
