// Declares the parts of a Cluster that its source files share.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>

#include "sim/cluster.h"
#include "sim/judges/watcher.h"

namespace raftkv::sim {

// The number of users in whose names clients write. It is small, so that several clients share each
// user.
inline constexpr size_t kUsers = 3;
std::string UserName(size_t number);

struct Cluster::Host {
  Host(NodeId id, const NodeOptions& options, uint64_t seed, Checker* checker)
      : node(id, options, seed, checker) {}

  SimNode node;
  uint64_t epoch = 0;  // grows with every crash, which cancels what was scheduled before
  uint64_t paused_until = 0;
  uint64_t tick_us = 0;           // the length of a tick on this node's steady clock
  uint64_t wake_at = UINT64_MAX;  // the next wake-up, on the node's steady clock
  int64_t clock_offset_us = 0;
  uint64_t slow_until = 0;   // the time until which its disk is slow
  bool disk_failed = false;  // an operation has failed since the start
  bool at_risk = false;      // its disk loses synced data: the node may refuse to start
  bool damaged = false;      // synced data was damaged: the node may also end when it notices
  bool rotten = false;       // bits flipped or files disappeared
  SimDisk::Copy copy;        // an older copy of its database
  bool must_refuse = false;  // the node must not open what is left of the database
  bool must_start = false;   // the database is intact, only old
  bool was_short = false;    // the node started without entries that it had acknowledged
  bool lost = false;         // refused to start or was removed: the node stays away
  bool log_scheduled = false;
  bool apply_scheduled = false;
  bool report_scheduled = false;
  bool background_scheduled = false;
  bool watch_scheduled = false;
  bool history_scheduled = false;
  bool lease_scheduled = false;
};

struct Cluster::Client {
  // Lists a client's operations. kSwap is a transaction that puts the key if it has the expected
  // value, and reads it otherwise. kPutTwo and kClear change several keys in one revision: kPutTwo
  // puts the key and another one, and kClear deletes all keys from the key on.
  enum class Kind { kPut, kPutTwo, kDelete, kClear, kSwap, kGet };

  size_t number = 0;
  bool only_reads = false;
  bool with_session = false;
  uint64_t session = 0;  // replaced by a new one when the old one is lost
  uint64_t sequence = 0;
  NodeId target;

  // The current operation.
  bool busy = false;
  bool Deletes() const { return kind == Kind::kDelete || kind == Kind::kClear; }
  Kind kind = Kind::kPut;
  std::string key;
  std::string value;
  std::string expected;  // for kSwap
  int64_t floor = 0;
  uint64_t request = 0;
  uint64_t tries = 0;
  uint64_t proposals = 0;  // attempts that may have reached a log
};

// Simulates a client that holds one lease at a time.
struct Cluster::LeaseHolder {
  std::string user;
  int64_t id = 0;  // 0: none
  bool is_busy = false;
};

// Simulates a client that watches keys, and its stream to a node. Requests and responses that are
// under way on the stream wait in order.
struct Cluster::WatchClient {
  WatchClient(uint64_t seed, const KeyHistory* history, WatchCounts* counts)
      : watcher(seed, history, counts) {}

  Watcher watcher;
  Host* host = nullptr;
  uint64_t stream = 0;   // replaced by a new one when the client resumes
  bool is_open = false;  // the node knows the stream
  std::deque<etcdserverpb::WatchRequest> requests;
  std::deque<etcdserverpb::WatchResponse> responses;
  uint64_t slow_until = 0;
};

}  // namespace raftkv::sim
