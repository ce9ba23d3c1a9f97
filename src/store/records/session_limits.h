// Limits how many client sessions are remembered, and for how long.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/status.h"

namespace raftkv::store {

// The limits are part of the replicated state (AppliedRecord), not a node's own settings, because
// they decide which retried writes are recognized when a command is applied. A kSessionLimits
// command changes them. The values here apply until the first such command: never change them, as
// they are constants of the state machine.
struct SessionLimits {
  uint64_t sessions_max = 100'000;
  uint64_t ttl_ms = 60 * 60 * 1000;

  bool operator==(const SessionLimits&) const = default;
};

// Encodes the body of a kSessionLimits command. The numbers are not checked, because every version
// must apply whatever is in the log alike.
std::string EncodeSessionLimits(const SessionLimits& limits);
// Decodes the body of a kSessionLimits command. Returns kCorruption when `body` is malformed.
StatusOr<SessionLimits> DecodeSessionLimits(std::string_view body);

}  // namespace raftkv::store
