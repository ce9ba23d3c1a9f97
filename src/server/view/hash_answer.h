// Holds the hash of a member's applied state, as members compare it.
#pragma once

#include <cstdint>

#include "common/types.h"
#include "store/kv_store.h"

namespace raftkv::server {

struct HashKvAnswer {
  uint64_t hash = 0;
  uint64_t revision = 0;  // the hashed revision; 0: the member lacks the requested one
  // The member's position, all three values from the same moment.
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
inline HashKvAnswer AnswerOf(const store::KvStore::Hash& hash,
                             const store::AppliedRecord& applied) {
  HashKvAnswer answer;
  answer.applied = applied.position.index;
  answer.current_revision = static_cast<uint64_t>(applied.revision);
  answer.compact_revision = static_cast<uint64_t>(applied.compact_revision);
  answer.hash = hash.hash;
  answer.revision = static_cast<uint64_t>(hash.revision);
  answer.leases_hash = hash.leases_hash;
  answer.leases_index = hash.leases_index;
  return answer;
}

}  // namespace raftkv::server
