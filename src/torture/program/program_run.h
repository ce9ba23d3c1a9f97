// Takes the user's program through a run: its start, its end and --check.
#pragma once

#include <atomic>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "torture/options.h"
#include "torture/program/client_proxy.h"
#include "torture/program/program_faults.h"
#include "torture/program/supervisor.h"
#include "torture/reports/program_report.h"
#include "torture/reports/transcript.h"

namespace raftkv::torture {

// Call the methods from one thread, in the order below.
class ProgramRun {
 public:
  // The pointers must outlive this object.
  ProgramRun(Options options, Transcript* transcript, const std::atomic<bool>* interrupted);

  // Call it before the nodes start.
  Status Prepare(Cluster* cluster);
  // Starts the program. The store's checks use `historian`, which must outlive this object, and the
  // keys with the prefixes `reserved`.
  void Start(const Cluster& cluster, Historian* historian,
             const std::vector<std::string>& reserved);
  // Waits up to --seconds for the program's first call, before which faults would be wasted.
  void WaitForFirstCall();
  ProgramFaults* faults() { return &*faults_; }
  // Returns whether further faults are of no use.
  bool IsOver();
  // Returns whether the program has made the store's checks meaningless.
  bool HasInterfered() { return !proxy_.With(&Traffic::use).interference.empty(); }
  // Stops the program, and runs --check if the store serves.
  ProgramReport Finish(bool store_serves);

 private:
  void Say(const std::string& text);
  Supervisor::Setup SetupOf(const std::string& name, const std::vector<std::string>& command) const;
  void RunCheck(ProgramReport* report);
  std::string StateDirectory() const { return options_.directory + "/program"; }
  std::string LogPath() const { return options_.directory + "/program.log"; }

  const Options options_;
  Transcript* const transcript_;
  const std::atomic<bool>& interrupted_;
  std::optional<Supervisor> program_;
  ClientProxy proxy_;  // after the program, because its thread asks for the program's processes
  std::optional<ProgramFaults> faults_;
};

}  // namespace raftkv::torture
