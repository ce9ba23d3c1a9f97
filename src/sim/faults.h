// Injects the faults of a plan into the nodes, their disks and clocks, and the network.
#pragma once

#include <cstdint>
#include <functional>

#include "common/rng.h"
#include "sim/clients/requests.h"
#include "sim/clients/rights_client.h"
#include "sim/fault_dice.h"
#include "sim/judges/checker.h"
#include "sim/network.h"
#include "sim/world.h"

namespace raftkv::sim {

class Faults {
 public:
  // The arguments must outlive this object.
  Faults(World* world, FaultDice* dice, Network* network, Requests* requests, RightsClient* rights,
         Checker* checker)
      : world_(world),
        plan_(world->plan()),
        hosts_(world->hosts()),
        dice_(dice),
        network_(network),
        requests_(requests),
        rights_(rights),
        checker_(checker) {}

  // Schedules the faults that happen now and then. They repeat until the world is calm.
  void Start();
  // Ends the faults that still last: cut links, pauses, and slow, full or failing disks.
  void Heal();

  // Draws the length of a tick for a new node, whose steady clock may be fast or slow.
  uint64_t DrawTickUs();
  // Returns how long the node's next write to its log takes: `usual_us`, unless its disk is slow.
  uint64_t LogWriteUs(const Host& host, uint64_t usual_us);

  // These report moments that a fault at a random time would seldom hit. The power may go during a
  // start or a write to the log, and a leader may be cut off before it has sent a client's write.
  void BeforeStart(Host* host);
  void BeforeLogWrite(Host* host);
  void AfterLeaderTookWrite(Host* leader);

  // Returns how many changes of the membership have succeeded.
  uint64_t membership_changes() const { return membership_changes_; }

 private:
  void Repeat(Fault fault, const std::function<void(Rng*)>& run);
  // Picks a random node, and returns null if it is down.
  Host* AnyUp(Rng* rng);
  // Returns the leader half of the time, if there is one, and otherwise any node.
  Host* LeaderOrAny(Rng* rng);

  // Disks.
  bool PutAtRisk(Host* host);
  bool StopToDamage(Host* host, uint64_t down, Fault fault);
  void LoseTail(Rng* rng, bool when_it_matters);
  void LoseTailOf(Host* host, bool put_back, uint64_t part, uint64_t down);
  // Cuts off a minority, and later calls `lose` for a follower and moves it to that minority's
  // side. `lose` stops a running node and damages its disk.
  void LoseWhenItMatters(Rng* rng, const std::function<void(Host*)>& lose);
  void Wipe(Host* host, uint64_t down);
  void Rot(Rng* rng);
  void FailDisk(Fault fault, Rng* rng);

  // The network.
  void Partition(Rng* rng);
  // Cuts all links of the node for a while, in both directions.
  void Isolate(Host* host, uint64_t for_us);
  // Restores the links. Some may lose messages for a while.
  void Reconnect();
  void BeFlaky(Rng* rng);

  // The cluster's settings.
  void ChangeMembership(Rng* rng);
  void ChangeSessionLimits(Rng* rng);

  World* const world_;
  const Plan& plan_;
  const Hosts& hosts_;
  FaultDice* const dice_;
  Network* const network_;
  Requests* const requests_;
  RightsClient* const rights_;
  Checker* const checker_;
  uint64_t isolate_us_ = 0;  // not 0: cuts off the next leader that takes a write
  uint64_t membership_changes_ = 0;
};

}  // namespace raftkv::sim
