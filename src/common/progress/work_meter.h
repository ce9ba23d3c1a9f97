// Finds the operations of this process that take long, before they end. A histogram can't, because
// it hears nothing of an operation that hangs.
//
// The working threads only count their operations, without a lock or a clock. Another thread looks
// at the counts at intervals.
#pragma once

#include <chrono>

#include "common/progress/work_delays.h"
#include "common/progress/work_judge.h"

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

// Marks a call of this thread to the file system for as long as it lives. Marks may nest.
class MeteredIo {
 public:
  MeteredIo();
  ~MeteredIo();
  MeteredIo(const MeteredIo&) = delete;
  MeteredIo& operator=(const MeteredIo&) = delete;
};

// Says, for as long as it lives, that this thread waits for flushes or for merges.
class MeteredWait {
 public:
  explicit MeteredWait(Worker awaited);
  ~MeteredWait();
  MeteredWait(const MeteredWait&) = delete;
  MeteredWait& operator=(const MeteredWait&) = delete;
};

// Not thread-safe.
class WorkSampler {
 public:
  // Call it once in each `interval`. A late call counts as one interval too, so that a pause of the
  // whole process is not blamed on the disk.
  WorkDelays Sample(std::chrono::milliseconds interval);

 private:
  WorkJudge judge_;
};

}  // namespace raftkv
