// Measures whether this machine is fast enough for the run. If it is not, timeouts are not the
// nodes' fault.
#pragma once

#include <chrono>
#include <string>

#include "torture/faults/network.h"

namespace raftkv::torture {

// Holds the busy and the total time of processors, in any unit.
struct ProcessorTimes {
  double busy = 0;
  double all = 0;
};
// Sums the times in the text of /proc/stat, for each processor i with allowed[i] == '1'. Time that
// a hypervisor gave to others counts as busy.
ProcessorTimes ReadProcessorTimes(const std::string& stat, const std::string& allowed);

// Describes how loaded the machine was during a part of a run.
struct MachineUse {
  double links_late = 0;       // share of the time in which the proxy fell behind
  double processors_busy = 0;  // share of the processors' time
  std::string trouble;         // what else kept the links from working; empty: nothing
};

// Returns why the machine may be to blame for a timeout, and what to do about it; or empty.
std::string WhyLate(const MachineUse& use);
// Returns why a run without failures proves less than was asked; empty if it proves all.
std::string WhyLess(const MachineUse& use);

// Measures from its construction on. Not thread-safe.
class MachineMeter {
 public:
  // Starts measuring. `network` must outlive this object, and is null if there are no links.
  explicit MachineMeter(const Network* network);
  MachineUse Use() const;

 private:
  using Clock = std::chrono::steady_clock;

  const Network* const network_;
  const Clock::time_point begin_;
  const Clock::duration late_before_;
  const ProcessorTimes times_before_;
};

}  // namespace raftkv::torture
