// Carries messages between the simulated machines.
#pragma once

#include <map>
#include <set>
#include <utility>
#include <vector>

#include "sim/host/host.h"

namespace raftkv::sim {

// Delays, loses and repeats messages as the plan says, until the faults stop.
class Network {
 public:
  explicit Network(World* world) : world_(world) {}

  void Send(Host* from, Host* to, Packet packet);

  bool Reaches(const Host* from, const Host* to) const;
  // Cuts a link in one direction.
  void Cut(const Host* from, const Host* to) { cut_.insert({from, to}); }
  // Cuts the links between these nodes and the others, and restores all other links.
  void Split(const std::set<const Host*>& side);
  void RestoreLinks() { cut_.clear(); }
  // Resets the connections of a node. Those who then find it down or cut off take it for gone, as
  // behind a firewall that rejects.
  void ResetConnections(Host* host);
  // Loses half of all messages for a while.
  void BeFlaky(uint64_t for_us) { flaky_until_ = world_->now() + for_us; }

  // If not empty, messages take exactly half of these times, by Host::position.
  std::vector<std::vector<double>> round_trip_ms;

 private:
  struct Letter {
    Host* from;
    Host* to;
    const Cluster* cluster;
    Packet packet;
    uint64_t number = 0;  // of forwarded writes, which are numbered as they are sent
  };
  // Forwarded writes travel on one stream, in order. A late one is from a stream that was given up.
  struct ForwardStream {
    uint64_t sent = 0;
    uint64_t arrives_at = 0;             // the last one that is not late
    std::map<Term, uint64_t> delivered;  // the highest number, by the term that they are bound to
  };

  uint64_t DelayOf(const Letter& letter);
  void Deliver(uint64_t delay_us, Letter letter);
  void Record(const Letter& letter) const;
  bool HoldBack(const Letter& letter);
  void ReleaseHeld(const Letter& sent);

  World* const world_;
  std::set<std::pair<const Host*, const Host*>> cut_;
  std::vector<Letter> held_;
  std::map<std::pair<const Host*, const Host*>, ForwardStream> forwards_;
  uint64_t flaky_until_ = 0;
  uint64_t narrow_link_free_at_ = 0;
};

}  // namespace raftkv::sim
