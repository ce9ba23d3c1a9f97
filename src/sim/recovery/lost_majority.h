// Tries what would happen if a majority were lost for good just when the faults stop: the best
// survivor is made a cluster of its own, through crashes. It works on copies of the survivors'
// directories, so the run itself goes on unchanged.
#pragma once

#include <cstdint>
#include <map>
#include <memory>

#include "common/rng.h"
#include "sim/fault_dice.h"
#include "sim/judges/checker.h"
#include "sim/node/node.h"
#include "sim/world.h"

namespace raftkv::sim {

class LostMajority {
 public:
  // The arguments must outlive this object.
  LostMajority(const World* world, FaultDice* dice, const Checker* checker)
      : world_(world), dice_(dice), checker_(checker), rng_(dice->RngOf(Fault::kLostMajority)) {}

  // Copies the directories of a minority, if the plan has this fault.
  void ChooseSurvivors();
  // Recovers from those copies. Call it after the run has ended. Throws Violation.
  void Recover();

 private:
  std::unique_ptr<SimNode> Revive(NodeId id, const SimDisk::Copy& directory);
  void Force(SimNode* node, const SurvivorState& before);
  void StartThroughCrash(SimNode* node);
  void CheckData(const SimNode& node, const SurvivorState& before) const;

  const World* const world_;
  FaultDice* const dice_;
  const Checker* const checker_;
  Rng& rng_;
  NodeObserver unobserved_;  // the checker knows only the old cluster
  std::map<NodeId, SimDisk::Copy> survivors_;
  uint64_t wall_us_ = 0;
  int64_t revision_seen_ = 0;  // no client of the old cluster has seen a higher one
};

}  // namespace raftkv::sim
