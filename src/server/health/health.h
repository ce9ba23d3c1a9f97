// Holds the verdict on a member's health, and the words in which logs, probes and tools give it.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/status.h"

namespace raftkv::server {

// Members send these numbers to each other.
enum class HealthState : uint8_t {
  kOk = 0,
  kDegraded = 1,  // it is slow or hangs, but clients would be no better off elsewhere
  kSlow = 2,      // it serves, but clearly worse than the others
  kStuck = 3,     // it can't serve, and others can
  kCutOff = 4,    // it hears no majority, so it can't tell whether others serve
};

enum class HealthCause : uint8_t {
  kNone,
  kReadsHang,
  kLogHangs,
  kApplyHangs,
  kLoopHangs,
  kReadsSlow,
  kLogSlow,
  kApplySlow,
  kUnheardByLeader,
  kLeaderUnheard,
  kOtherHistory,
  kMajorityUnheard,
};

struct alignas(2) Health {
  HealthState state = HealthState::kOk;
  HealthCause cause = HealthCause::kNone;

  // Returns whether other members are known to serve better. A sick member is not ready, and hands
  // leadership over.
  bool is_sick() const { return state == HealthState::kSlow || is_stuck(); }
  bool is_stuck() const { return state == HealthState::kStuck; }
  // Returns whether the member learns of no more changes, as if there were no leader.
  bool misses_changes() const { return is_stuck() || state == HealthState::kCutOff; }
  // Returns whether a thread that touches the database may have to wait long.
  bool blames_disk() const { return cause != HealthCause::kNone && !blames_link(); }
  bool hangs() const { return cause != HealthCause::kNone && cause <= HealthCause::kLoopHangs; }
  bool blames_link() const { return cause >= HealthCause::kUnheardByLeader; }

  bool operator==(const Health&) const = default;
};

// These return names for programs, such as "stuck" and "log_hangs".
std::string_view NameOf(HealthState state);
std::string_view NameOf(HealthCause cause);

// Returns the cause as a clause, such as "its disk does not finish reads".
std::string_view Explain(HealthCause cause);
// Returns what the member does about it, and what the operator should do.
std::string AdviceFor(Health health);
std::string LogLineFor(Health health);
// Returns the error with which a member that is not OK answers calls and probes.
Status ErrorFor(Health health);

}  // namespace raftkv::server
