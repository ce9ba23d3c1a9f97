// Finds the operations of this process that take long, before they end. A histogram can't, because
// it hears nothing of an operation that hangs.
//
// The working threads only count their operations, without a lock or a clock. Another thread looks
// at the counts at intervals.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>

#include "common/progress/work_delays.h"

namespace raftkv {

// Marks an operation of this thread for as long as it lives. Operations of one kind must not nest.
class MeteredWork {
 public:
  explicit MeteredWork(WorkKind kind);
  ~MeteredWork();
  MeteredWork(const MeteredWork&) = delete;
  MeteredWork& operator=(const MeteredWork&) = delete;

  // Counts the rest of this thread's current operation as a new one.
  static void NoteProgress(WorkKind kind);

 private:
  const WorkKind kind_;
};

// Not thread-safe.
class WorkSampler {
 public:
  // Call it once in each `interval`. A late call counts as one interval too, so that a pause of the
  // whole process is not blamed on the disk.
  WorkDelays Sample(std::chrono::milliseconds interval);

 private:
  struct Operation {
    int thread = 0;
    WorkKind kind = WorkKind::kRead;
    uint64_t number = 0;
    auto operator<=>(const Operation&) const = default;
  };
  struct Times {
    std::chrono::milliseconds age{0};
    std::chrono::milliseconds blocked{0};
  };

  std::map<Operation, Times> unfinished_;
};

}  // namespace raftkv
