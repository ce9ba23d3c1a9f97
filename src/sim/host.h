// Keeps the nodes of a simulated cluster, each with the state of the machine that it runs on.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "common/rng.h"
#include "sim/node/node.h"

namespace raftkv::sim {

// Holds a node and what surrounds it.
struct Host {
  Host(NodeId id, const NodeOptions& options, uint64_t seed, NodeObserver* observer)
      : node(id, options, seed, observer) {}

  SimNode node;
  uint64_t epoch = 0;  // grows with every crash, which cancels what was scheduled before
  uint64_t paused_until = 0;
  uint64_t tick_us = 0;           // the length of a tick on this node's steady clock
  uint64_t wake_at = UINT64_MAX;  // the next wake-up, on the node's steady clock
  int64_t clock_offset_us = 0;
  uint64_t slow_until = 0;    // the time until which its disk is slow
  bool disk_failed = false;   // an operation has failed since the start
  bool at_risk = false;       // it is one of the minority whose disks may lose synced data
  bool damaged = false;       // synced data was damaged: the node may also end when it notices
  bool rotten = false;        // bits flipped or files disappeared
  SimDisk::Copy copy;         // an older copy of its database
  bool must_refuse = false;   // the node must not open what is left of the database
  bool may_refuse = false;    // synced data is damaged now: the node may refuse to start
  bool was_short = false;     // the node started without entries that it had acknowledged
  bool lost = false;          // refused to start or was removed: the node stays away
  Host* successor = nullptr;  // the same machine under a new id, if it is healed
  bool log_scheduled = false;
  bool apply_scheduled = false;
  bool report_scheduled = false;
  bool background_scheduled = false;
  bool watch_scheduled = false;
  bool history_scheduled = false;
  bool lease_scheduled = false;
  bool scan_scheduled = false;
};

// Owns the hosts of a run, in the order of their ids, which count from 1.
class Hosts {
 public:
  // Adds a host with the next id.
  Host* Add(const NodeOptions& options, uint64_t seed, NodeObserver* observer);

  auto begin() const { return hosts_.begin(); }
  auto end() const { return hosts_.end(); }
  size_t size() const { return hosts_.size(); }
  Host* operator[](size_t position) const { return hosts_[position].get(); }

  // Returns null if no host has this id.
  Host* Find(NodeId id) const;
  // Picks a random host, whose node may be down.
  Host* Any(Rng* rng) const;
  // Returns the leader with the highest term, or null if no node leads.
  Host* Leader() const;
  // Returns the leader, or null if there is none or it is paused at the time `now`.
  Host* RunningLeader(uint64_t now) const;
  // Returns whether there is a leader, and its configuration has this node.
  bool IsMember(const Host& host) const;

 private:
  std::vector<std::unique_ptr<Host>> hosts_;
};

}  // namespace raftkv::sim
