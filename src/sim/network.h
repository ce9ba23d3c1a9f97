// Carries messages and snapshots between the simulated nodes.
#pragma once

#include <cstdint>
#include <set>
#include <utility>
#include <vector>

#include "common/rng.h"
#include "sim/fault_dice.h"
#include "sim/world.h"

namespace raftkv::sim {

// Delays, loses and repeats messages as the plan says, until the faults stop.
class Network {
 public:
  // The arguments must outlive the network.
  Network(World* world, Rng* rng, FaultDice* dice)
      : world_(world), plan_(world->plan()), hosts_(world->hosts()), rng_(rng), dice_(dice) {}

  void Send(Packet packet);
  void SendSnapshot(Host* from, NodeId to);
  // Draws the time that one message takes without faults, between nodes or to and from a client.
  uint64_t Latency();

  bool Reaches(NodeId from, NodeId to) const { return !cut_.contains({from, to}); }
  // Cuts a link in one direction.
  void Cut(NodeId from, NodeId to) { cut_.insert({from, to}); }
  // Cuts the links between these nodes and the others, and restores all other links.
  void Split(const std::set<NodeId>& side);
  void RestoreLinks() { cut_.clear(); }
  // Resets the connections of a node. Those who then find it down or cut off take it for gone, as
  // behind a firewall that rejects.
  void ResetConnections(Host* host);
  // Loses half of all messages for a while.
  void BeFlaky(uint64_t for_us) { flaky_until_ = world_->now() + for_us; }

  uint64_t messages_sent() const { return messages_sent_; }
  uint64_t snapshots_delivered() const { return snapshots_delivered_; }

 private:
  void Deliver(Packet packet);
  bool HoldBack(const Packet& packet);
  void ReleaseHeld(const Packet& sent);

  World* const world_;
  const Plan& plan_;
  const Hosts& hosts_;
  Rng* const rng_;
  FaultDice* const dice_;
  std::set<std::pair<NodeId, NodeId>> cut_;
  std::vector<Packet> held_;
  uint64_t flaky_until_ = 0;
  uint64_t last_snapshot_ = 0;
  uint64_t messages_sent_ = 0;
  uint64_t snapshots_delivered_ = 0;
};

}  // namespace raftkv::sim
