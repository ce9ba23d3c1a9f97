// Injects faults, one after the other, as the seed decides.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/rng.h"
#include "torture/clients/recorder.h"
#include "torture/cluster.h"
#include "torture/options.h"

namespace raftkv::torture {

class ProgramFaults;

// Use this class only on the thread that made the cluster.
class Nemesis {
 public:
  // Prepares to inject faults into `cluster`. `say` prints a line of progress. `program` is null
  // unless a user's program runs.
  Nemesis(const Options& options, Cluster* cluster, Recorder* recorder,
          std::function<void(const std::string&)> say, ProgramFaults* program);

  // Waits for a while, then makes one fault and ends it, all before `deadline`. Returns the errors
  // of Cluster::CheckRunning, or kIoError if the fault could not be made.
  Status Round(std::chrono::steady_clock::time_point deadline);

  // Returns whether each fault has taken effect as often as --rounds asks.
  bool HasDoneRounds() const;

  const std::vector<FaultSpan>& faults() const { return faults_; }
  const PowerCut& power() const { return power_; }
  const CalmTime& calm() const { return calm_; }

 private:
  Fault Choose();
  std::optional<Fault> ChooseBesideProgram();
  // Returns whether the fault is still wanted, in a run with a program.
  bool IsDue(Fault fault) const;
  // Begins a fault, and describes it in `span`.
  Status Begin(Fault fault, FaultSpan* span);
  Status BeginCut(FaultSpan* span);
  Status BeginDelay(FaultSpan* span);
  void BeginSlowDisk(Fault fault, FaultSpan* span);
  void BeginThin(FaultSpan* span);
  Status BeginPower(const std::vector<int>& nodes);
  // Returns one node, a majority or (only with `all_too`) all nodes, in a random order.
  std::vector<int> SomeNodes(bool all_too);
  std::string Names(const std::vector<int>& nodes) const;
  Status StayCalm(std::chrono::steady_clock::time_point deadline);
  // Waits, and checks meanwhile that no node ends unexpectedly.
  Status Wait(std::chrono::milliseconds time, std::chrono::steady_clock::time_point deadline);
  void WaitUntilServed(FaultSpan* span, std::chrono::steady_clock::time_point deadline);

  const Options options_;
  Cluster* const cluster_;
  Recorder* const recorder_;
  const std::function<void(const std::string&)> say_;
  ProgramFaults* const program_;
  Rng rng_;
  std::vector<Fault> bag_;     // every kind comes up once before one comes again
  std::set<Fault> postponed_;  // drawn before the program gave them anything to strike
  bool first_bag_ = true;
  std::vector<FaultSpan> faults_;
  PowerCut power_;
  CalmTime calm_;
};

}  // namespace raftkv::torture
