// Makes the plan of one run, which holds everything that the seed decides in advance.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "server/config/options.h"
#include "sim/node/node.h"
#include "start/facts.h"

namespace raftkv::sim {

// Lists the kinds of faults. Each kind has its own random number generator, so leaving one out does
// not change the others.
enum class Fault : uint8_t {
  kPowerLoss,
  kProcessKill,
  kMidIo,      // a power loss in the middle of an operation of RocksDB
  kHarshLoss,  // a power loss that keeps any unsynced pages
  kLostTail,   // synced data is lost; only on a fixed minority of nodes
  kBitRot,     // a bit flips, or a file is gone; only on a fixed minority of nodes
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
  kWiped,          // a node's whole directory is gone; only on a fixed minority of nodes
  kRights,         // users, roles and passwords change; authentication goes on and off
  kBadTable,       // one of several tables of a level can't be read, while the node reads its keys
  kBackup,         // the members keep a continuous backup, whose storage fails now and then
  kHeal,           // the members have --heal
  kLostMajority,   // a survivor becomes a cluster of its own; any amount means once, at the end
  kMishap,  // volumes are lost or mixed up, and operators recover by mistake; the amount is their number
  kIllness,  // members are slow, overloaded or half-deaf for a while, but keep running
  kFilling,  // a client fills small disks, and then deletes most keys; the amount is the number of rounds
  kCount,
};
inline constexpr size_t kFaultKinds = static_cast<size_t>(Fault::kCount);

std::string_view FaultName(Fault fault);
std::optional<Fault> ParseFault(std::string_view name);

struct Plan {
  uint64_t seed = 0;
  bool is_preset = false;  // if so, the seed draws no faults and no tiny limits
  uint64_t steps = 24000;
  size_t nodes = 3;
  size_t clients = 3;
  size_t lease_holders = 0;
  size_t watchers = 0;      // clients that watch keys, each over one stream
  size_t readers = 0;       // clients that only read, each from one node while that answers
  bool has_lists = false;   // whether clients read ranges, as scans in slices
  bool has_limits = false;  // whether a client meets quotas, rates and a full memory
  size_t keys = 3;
  uint64_t value_bytes = 20;
  NodeOptions node;
  uint64_t think_us = 50'000;   // the longest usual pause between two operations of a client
  start::Flags start;           // without names and addresses
  server::ServerOptions flags;  // for the members' jobs
  bool has_backup = false;
  // Logs may fork, which the checkers of a history would take for a bug. OldCopies judges instead.
  bool has_old_copies = false;
  bool has_sites = false;  // the first half of the machines is at one site, and the rest at another
  uint64_t mebibyte = 1 << 20;  // scales the sizes that the jobs fix in MiB
  uint64_t job_slowness = 1;    // the pauses of periodic jobs are up to this many times as long
  uint64_t apply_ns_per_byte = 10;
  // The amount of each fault; 0 means none. For faults that happen now and then, this is the
  // average time between two of them in microseconds. For faults of messages, it is a percentage of
  // the messages; for skew, a percentage of the tick.
  std::array<uint64_t, kFaultKinds> faults{};

  uint64_t of(Fault fault) const { return faults[static_cast<size_t>(fault)]; }
  // Returns whether the preset for this fault runs alone, with or without kHeal. Only then are response
  // times, free space and repairs without an operator judged.
  bool HasOnly(Fault fault) const;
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
  std::set<Fault> with;
  // With any of these presets, the seed adds no faults to those that are asked for.
  bool is_bad_day = false;
  bool has_sick_members = false;
  bool has_filling_disks = false;
  bool has_old_copies = false;  // runs alone
  bool has_sites = false;       // only on a bad day

  bool has_preset() const {
    return is_bad_day || has_sick_members || has_filling_disks || has_old_copies;
  }
};

Plan MakePlan(uint64_t seed, const PlanLimits& limits);

// Returns the plan as one line of text.
std::string ToString(const Plan& plan);

}  // namespace raftkv::sim
