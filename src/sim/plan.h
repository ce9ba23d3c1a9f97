// Makes the plan of one run, which holds everything that the seed decides in advance.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "sim/node/node.h"

namespace raftkv::sim {

// Lists the kinds of faults. Each kind has its own random number generator, so leaving one out does
// not change the others.
enum class Fault : uint8_t {
  kPowerLoss,
  kProcessKill,
  kMidIo,      // a power loss in the middle of an operation of RocksDB
  kHarshLoss,  // a power loss that keeps any unsynced pages; only on a fixed minority of nodes
  kLostTail,   // synced data is lost; only on the minority of kHarshLoss
  kBitRot,     // a bit flips, or a file is gone; only on the minority of kHarshLoss
  kPause,
  kPartition,
  kMessageLoss,
  kDuplicate,
  kSlowMessage,
  kSyncError,
  kWriteError,
  kNoSpace,
  kSkew,
  kClockJump,
  kTransfer,
  kMembership,
  kIsolate,  // a leader is cut off just when it has news for the others
  kFlaky,    // half of all messages are lost, for a while
  kReadError,
  kSlowDisk,  // a node's disk takes up to seconds for each operation, for a while
  kShortRead,
  kSessionLimits,  // a leader changes how many sessions are remembered, and for how long
  kWiped,          // a node's whole directory is gone; only on the minority of kHarshLoss
  kRights,         // users, roles and passwords change; authentication goes on and off
  kBadTable,       // one of several tables of a level can't be read, while the node reads its keys
  kBackup,         // leaders ship their logs to a place that fails now and then; counts hand-overs
  kHeal,           // a node that refuses its directory comes back as a new member
  kLostMajority,   // a survivor becomes a cluster of its own; any amount means once, at the end
  kCount,
};
inline constexpr size_t kFaultKinds = static_cast<size_t>(Fault::kCount);

std::string_view FaultName(Fault fault);
std::optional<Fault> ParseFault(std::string_view name);

struct Plan {
  uint64_t seed = 0;
  bool is_bad_day = false;         // if so, sim/bad_days draws all the rest by itself
  bool has_sick_members = false;   // the same for sim/sickness
  bool has_filling_disks = false;  // and for sim/filling
  uint64_t steps = 20000;
  size_t nodes = 3;
  size_t spares = 0;  // nodes that are not members at first
  size_t clients = 3;
  size_t lease_holders = 0;
  size_t watchers = 0;     // clients that watch keys, each over one stream
  size_t readers = 0;      // clients that only read, each from one node while that answers
  bool has_lists = false;  // whether clients read ranges, as scans in slices
  size_t keys = 3;
  uint64_t value_bytes = 20;
  NodeOptions node;
  uint64_t tick_us = 100'000;
  uint64_t flush_every_us = 0;
  bool cuts_log = false;  // whether old log entries are deleted after flushes
  // The amount of each fault; 0 means none. For faults that happen now and then, this is the
  // average time between two of them in microseconds. For faults of messages, it is a percentage of
  // the messages; for skew, a percentage of the tick.
  std::array<uint64_t, kFaultKinds> faults{};

  uint64_t of(Fault fault) const { return faults[static_cast<size_t>(fault)]; }
  // Returns what every loss of power does to a disk in this run.
  CrashKind power_loss() const {
    return of(Fault::kHarshLoss) > 0 ? CrashKind::kHarsh : CrashKind::kPower;
  }
};

// Holds the changes that the command line makes to a plan.
struct PlanLimits {
  std::optional<uint64_t> steps;
  std::optional<size_t> clients;
  std::set<Fault> without;
  bool is_bad_day = false;
  bool has_sick_members = false;
  bool has_filling_disks = false;
};

Plan MakePlan(uint64_t seed, const PlanLimits& limits);

// These return the seeds of the generators that each kind of fault, the watches, the leases and
// the lists have for themselves.
uint64_t FaultSeed(const Plan& plan, Fault fault);
uint64_t WatchSeed(const Plan& plan);
uint64_t LeaseSeed(const Plan& plan);
uint64_t ListSeed(const Plan& plan);

// Returns the plan as one line of text.
std::string ToString(const Plan& plan);

}  // namespace raftkv::sim
