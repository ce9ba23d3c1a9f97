// Proposes the session limits from this node's flags. The limits belong to the whole cluster.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "common/status.h"
#include "common/types.h"
#include "server/view/local_member.h"
#include "store/records/applied_record.h"
#include "store/records/session_limits.h"

namespace raftkv::server {

// Proposes the limits from the flags if this node leads and they differ from the limits in force,
// so the leader's flags decide. If the difference lasts, as it does on other nodes, gives a warning
// that this node's flags have no effect.
class SessionLimitsRequest {
 public:
  using Clock = std::chrono::steady_clock;
  // How long a difference must last before it is logged. When a cluster starts, its leader first
  // has to propose the limits.
  static constexpr auto kPatience = std::chrono::seconds(10);

  // Takes the limits from the flags. A limit without a flag stays as it is.
  SessionLimitsRequest(std::optional<uint64_t> sessions_max, std::optional<uint64_t> ttl_ms,
                       LocalMember* member)
      : sessions_max_(sessions_max), ttl_ms_(ttl_ms), member_(member) {}

  // Reports that entries were applied, with the new state `applied`. Called by the apply thread.
  void OnApplied(const store::AppliedRecord& applied);

  // Returns a warning if the flags have differed from the limits in force for kPatience. Call it
  // regularly, always on the same thread.
  std::optional<std::string> Step(const store::AppliedRecord& applied, Clock::time_point now);

 private:
  store::SessionLimits Wanted(store::SessionLimits limits) const;

  const std::optional<uint64_t> sessions_max_;
  const std::optional<uint64_t> ttl_ms_;
  LocalMember* const member_;
  std::atomic<bool> proposing_{false};

  // Used by Step only.
  std::optional<Clock::time_point> differs_since_;
  std::optional<store::SessionLimits> warned_of_;
};

}  // namespace raftkv::server
