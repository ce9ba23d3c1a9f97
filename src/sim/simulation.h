// Runs one simulation: the plan's faults, then the cluster's way back, then the final checks.
#pragma once

#include "sim/bad_days/story.h"
#include "sim/clients/filler.h"
#include "sim/faults.h"
#include "sim/sickness/sickness.h"

namespace raftkv::sim {

class Simulation {
 public:
  // If `trace` is true, every event is printed to stdout.
  Simulation(const Plan& plan, bool trace) : world_(plan, trace) {}

  // Throws Violation, Stuck or Crashed.
  void Run();
  RunSummary summary() const { return world_.Summarize(); }

 private:
  bool MayNeedOperator() const;
  void AwaitService();
  void AwaitRest();
  void CheckStates();
  void CheckDisks();

  World world_;
  bad_days::Site site_{&world_, 0};
  Faults faults_{&world_, site_};
  sickness::Sickness sickness_{&world_, site_};
  Filler filler_{&world_, site_};
  bad_days::Story story_{&world_, &site_, &faults_};
};

}  // namespace raftkv::sim
