// Counts what has happened in runs. Runs that pass prove something only if these counts are not 0.
#pragma once

#include <array>
#include <cstdint>
#include <string>

#include "sim/judges/watcher.h"
#include "sim/plan.h"

namespace raftkv::sim {

// Lists what happens on an operator's bad days.
enum class Event : uint8_t {
  kMissingVolumes,
  kOldCopy,
  kSwappedVolumes,
  kMistakenRecovery,
  kLostMajority,
  kDamage,
  kCrashInStart,
  kSetAside,
  kMemberHeal,
  kRepairedUnaided,
  kTotalLoss,
  kRestored,
  kChoice,  // an operator takes one that `recover` offers
  kRepairedByHand,
  // The rest happens only with sites.
  kSiteSwitch,
  kCrashInSwitch,
  kTakeover,
  kNomination
};
inline constexpr std::array kEventNames{
    "missing-volumes", "old-copy",       "swapped-volumes", "mistaken-recovery", "lost-majority",
    "damage",          "crash-in-start", "set-aside",       "member-heal",       "repaired-unaided",
    "total-loss",      "restored",       "choice",          "repaired-by-hand",  "site-switch",
    "crash-in-switch", "takeover",       "nomination"};

// Lists what the members' own jobs do.
enum class Job : uint8_t {
  kLogCut,
  kFullBackup,
  kBackupDeletion,
  kClockNote,
  kCompaction,
  kComparison,
  kSpaceAlarm
};
inline constexpr std::array kJobNames{"log-cut",    "full-backup", "backup-deletion", "clock-note",
                                      "compaction", "comparison",  "space-alarm"};

struct ListCounts {
  uint64_t checked = 0;
  uint64_t overtaken = 0;  // of those checked: writes were applied between their slices
  uint64_t cancelled = 0;

  void Add(const ListCounts& other);
};

struct RunSummary {
  uint64_t hash = 0;  // covers every disk operation and message, in order
  uint64_t steps = 0;
  uint64_t micros = 0;  // simulated
  uint64_t restarts = 0;
  uint64_t refused = 0;  // starts that were refused after damage
  uint64_t healed = 0;   // nodes that lost acknowledged entries and recovered them
  uint64_t disk_operations = 0;
  uint64_t messages = 0;
  uint64_t committed = 0;
  uint64_t acknowledged = 0;  // reads and writes, each checked
  uint64_t leaders = 0;
  uint64_t snapshots = 0;
  uint64_t configs = 0;
  uint64_t hashes_compared = 0;
  WatchCounts watches;
  AdmissionCounts admission;
  uint64_t leaders_named = 0;  // by Election.Leader, and checked
  uint64_t leases_ended = 0;
  ListCounts lists;
  std::array<uint64_t, kFaultKinds> faults{};  // how often each kind happened
  std::array<uint64_t, kEventNames.size()> bad_days{};
  std::array<uint64_t, kJobNames.size()> jobs{};

  void Add(const RunSummary& other);
};
std::string ToString(const RunSummary& summary);

}  // namespace raftkv::sim
