// Probes both clusters of a long migration, and prints what TrialReport says. It has its own thread and
// connections, so that it still reports when the copy is stuck.
#pragma once

#include <functional>
#include <ostream>
#include <thread>

#include "common/machine/mutex.h"
#include "tools/ctl/migrate/side.h"
#include "tools/ctl/migrate/trial_report.h"

namespace raftkv::tools::ctl {

// Prints a line with the time of day before it.
void PrintDated(const std::string& line, std::ostream* out);

class TrialMonitor {
 public:
  // Other threads must write to `out` through a std::osyncstream.
  TrialMonitor(const Side& source, const Side& target, TrialReport report, std::ostream* out);

  // Lets the comparison add what it has found.
  void Note(const std::function<void(TrialFacts*)>& change);

 private:
  void Run(const std::stop_token& stop);
  void Probe(Side* side, ClusterFacts TrialFacts::* cluster);

  Side source_;
  Side target_;
  TrialReport report_;
  std::ostream* const out_;
  Mutex mutex_;
  TrialFacts facts_ RAFTKV_GUARDED_BY(mutex_);
  std::jthread thread_;  // last, because it uses the rest
};

}  // namespace raftkv::tools::ctl
