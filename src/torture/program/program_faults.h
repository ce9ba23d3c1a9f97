// Makes the faults that strike the user's program, each at the moment when it does the most harm.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/rng.h"
#include "tools/client/client.h"
#include "torture/clients/historian.h"
#include "torture/clients/recorder.h"
#include "torture/options.h"
#include "torture/program/client_proxy.h"
#include "torture/program/supervisor.h"

namespace raftkv::torture {

// Call all methods from one thread.
class ProgramFaults {
 public:
  struct Parts {
    Supervisor* program;
    ClientProxy* proxy;
    Historian* historian;
    std::vector<std::string> endpoints;  // the nodes' own, not the proxy's
    std::function<void(const std::string&)> say;
    std::function<bool()> is_over;  // whether the run ends early
  };

  ProgramFaults(const Options& options, Parts parts);

  // Makes a fault and ends it. Returns nullopt unless its effect was seen before `deadline`.
  std::optional<FaultSpan> Strike(Fault fault, std::chrono::steady_clock::time_point deadline);
  // Returns whether the program has so far used nothing that the fault could strike.
  bool LacksTarget(Fault fault) const;
  bool IsOver() const { return parts_.is_over(); }
  // Returns why the last attempt at each fault had no effect.
  const std::map<Fault, std::string>& misses() const { return misses_; }

 private:
  // These four return why the fault had no effect; empty if it had.
  std::string LoseResponse();
  std::string PauseBeyondLease();
  std::string LeaveWatchesBehind();
  std::string KillAndRestart();

  // Returns the copy to pause and the moment in words. Its request may be caught still.
  CaughtCall ChoosePause();
  // Waits until the leases of a paused copy have expired. Returns why not; empty if they have.
  std::string OutlastLeases(int copy);
  // Returns the TTL that a lease was granted, 0 if it has ended, and nullopt without a response.
  std::optional<int64_t> GrantedSeconds(int64_t lease);
  // Compacts all history on all nodes. Returns the revision, or 0 if that failed.
  int64_t CompactAll();
  // Waits for a moment of this kind. If it comes, Traffic::Release must follow.
  std::optional<CaughtCall> Catch(Aim aim, int skip);
  // Works like WaitFor, but gives up when the run ends.
  bool Await(double seconds, const std::function<bool()>& is_done);
  void Idle(double seconds);
  // Adds a step to the timeline and to the fault's description.
  void Tell(const std::string& what);

  const int copies_;
  const Parts parts_;
  Supervisor& program_;
  ClientProxy& proxy_;
  Rng rng_;
  tools::ctl::Client client_;
  std::map<Fault, std::string> misses_;
  std::map<Fault, int> effects_;
  std::map<Fault, int> miss_counts_;
  std::map<Aim, uint64_t> moments_at_miss_;
  // Of the current fault:
  int variant_ = 0;  // chooses the moment to aim at
  std::chrono::steady_clock::time_point deadline_;
  FaultSpan span_;
};

}  // namespace raftkv::torture
