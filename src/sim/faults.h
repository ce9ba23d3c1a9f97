// Injects the faults of a plan into the nodes, their disks and clocks, and the network.
#pragma once

#include <cstdint>
#include <functional>

#include "common/rng.h"
#include "sim/host/hosts.h"
#include "sim/network.h"

namespace raftkv::sim {

class Faults {
 public:
  // The arguments must outlive this object.
  Faults(World* world, const Hosts& hosts)
      : world_(world), plan_(world->plan()), hosts_(hosts), network_(world->network.get()) {}

  // Schedules the faults that happen now and then. They repeat, except while the world is calm.
  void Start();
  // Makes the world calm, and ends the faults that still last: cut links, pauses, illnesses, and slow,
  // full or failing disks.
  void Calm();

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
  void Wipe(Host* host);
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
  Network* const network_;
};

}  // namespace raftkv::sim
