// Counts what has happened on bad days. Runs that pass prove something only if these are not 0.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace raftkv::sim::bad_days {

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
  kCount,
};

inline constexpr std::array<std::string_view, static_cast<size_t>(Event::kCount)> kEventNames{
    "missing-volumes", "old-copy",         "swapped-volumes", "mistaken-recovery",
    "lost-majority",   "damage",           "crash-in-start",  "set-aside",
    "member-heal",     "repaired-unaided", "total-loss",      "restored"};

using Counts = std::array<uint64_t, kEventNames.size()>;

}  // namespace raftkv::sim::bad_days
