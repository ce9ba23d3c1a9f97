// Asks another member for the hash of its applied state.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>

#include "common/status.h"
#include "common/types.h"
#include "server/config/options.h"
#include "server/net/dialer.h"
#include "server/net/peer_cluster.h"
#include "store/kv_store.h"
#include "store/records/applied_record.h"

namespace raftkv::server {

struct HashKvAnswer {
  uint64_t hash = 0;
  uint64_t revision = 0;  // the hashed revision; 0: the member lacks the requested one
  // The member's position, all three values from the same moment. `current_revision` is 0 if the
  // member runs an older version, which took the values at different moments.
  Index applied;
  uint64_t current_revision = 0;
  uint64_t compact_revision = 0;
  // The hash of the leases and the keys attached to them, as of the applied index `leases_index`. 0
  // means that it is not known.
  uint64_t leases_hash = 0;
  Index leases_index;

  bool operator==(const HashKvAnswer&) const = default;
};

// Returns a member's answer: the hash that it computed, and its current position.
HashKvAnswer AnswerOf(const store::KvStore::Hash& hash, const store::AppliedRecord& applied);

struct HashKvQuestion {
  PeerCluster cluster;
  NodeId from;
  NodeId to;
  Url url;                // the address of `to`
  uint64_t revision = 0;  // 0: the current one
  Dialer dialer = {};
};

// Asks a member for its hash, and blocks until it answers or `stop`, which is called regularly,
// returns true. Returns kUnavailable if the member can't be reached, kCorruption if it found its
// data damaged, and kOutOfRange if a member with an older version does not have the revision.
StatusOr<HashKvAnswer> AskHashKv(const HashKvQuestion& question,
                                 const std::function<bool()>& stop = nullptr);

}  // namespace raftkv::server
