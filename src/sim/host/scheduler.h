// Decides when the threads of a simulated member do their work, and how long it takes.
#pragma once

#include "common/progress/work_delays.h"
#include "sim/node/node.h"

namespace raftkv::sim {

// It lives as long as the member's process. All functions are called within Host::Do.
class Scheduler {
 public:
  virtual ~Scheduler() = default;

  virtual void Receive(Packet packet) = 0;
  // Passes on the node's output, and plans the work that it has left.
  virtual void AfterRun() = 0;
  virtual WorkDelays SampleWork() { return {}; }
  // Returns the processor time spent on applying.
  virtual uint64_t apply_us() const { return 0; }
};

}  // namespace raftkv::sim
