// Says how far a member holds back while its data may be older than its backup (start/rollback_guard.h).
#pragma once

#include <cstdint>

namespace raftkv::raft {

// Each level includes those before it. Below kRefuse, a hold ends by itself once another member leads
// and serves.
enum class Hold : uint8_t {
  kNone,
  kClients,   // calls wait; as the leader, the member also confirms no reads and proposes no writes
  kCampaign,  // it starts no election
  kRefuse,    // calls fail at once
};

}  // namespace raftkv::raft
