// Encodes and decodes what the applied state knows about each lease, and the lease commands that
// only the leader makes.
//
// Keys in the kv column family (docs/reference/on-disk-format.md); ids are signed, and sort as signed
// numbers:
//
//   "l" id(8)             a lease
//   "k" id(8) user key    a key that is attached to the lease, as its last put says
//
// Records, after the header that all records have (mvcc.h):
//
//   l   u8 flags (bit 0: ending), varint TTL in seconds, varint seconds remaining, varint log
//       index of the grant
//   k   nothing
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/status.h"
#include "common/types.h"

namespace raftkv::store {

// The highest TTL that can be granted, in seconds, as in etcd.
inline constexpr int64_t kLeaseTtlMaxS = 9'000'000'000;

// Describes a lease in the applied state. It has no deadline, because only the leader counts time.
struct Lease {
  int64_t id = 0;           // never 0; may be negative
  int64_t ttl_s = 0;        // as granted
  int64_t remaining_s = 0;  // what was left at the last checkpoint; 0: none since the last renewal
  Index granted;            // log index of the grant: tells apart two leases that had the same id
  // The lease is over, but its command had no room for all its keys (LeaseEndRoom). It takes no more
  // keys, and is gone when further revokes or expiries have deleted the rest.
  bool ending = false;

  bool operator==(const Lease&) const = default;
};

// Reports what happened to a lease, for the leader's table of deadlines.
struct LeaseEvent {
  enum class Kind {
    kGranted,
    kGone,          // revoked or expired, with all its keys
    kEnding,        // revoked or expired, but keys are left: it must be expired again
    kCheckpointed,  // `remaining_s` changed
    kReplaced,      // a snapshot replaced the whole state: `lease` is empty
  };
  Kind kind = Kind::kGranted;
  Lease lease = {};
  uint32_t owner = 0;  // of a grant, as in lease_owner.h; 0: not known

  bool operator==(const LeaseEvent&) const = default;
};

// Holds the body of a kLeaseExpire command, which says that the leader of `term` saw the deadlines
// of these leases pass. The command does nothing if its entry is of another term, because then
// another leader may have promised more time. A lease whose `granted` differs is left alone.
struct LeaseExpiry {
  struct One {
    int64_t id = 0;
    Index granted;

    bool operator==(const One&) const = default;
  };
  Term term;
  std::vector<One> leases;

  bool operator==(const LeaseExpiry&) const = default;
};

// Holds the body of a kLeaseCheckpoint command. As with LeaseExpiry, the command does nothing if
// its entry is of another term, and a lease whose `granted` differs is left alone.
struct LeaseCheckpoint {
  struct One {
    int64_t id = 0;
    Index granted;
    int64_t remaining_s = 0;  // 0: it was renewed, so that a new leader gives it its full TTL

    bool operator==(const One&) const = default;
  };
  Term term;
  std::vector<One> leases;

  bool operator==(const LeaseCheckpoint&) const = default;
};

std::string EncodeLeaseExpiry(const LeaseExpiry& expiry);
std::string EncodeLeaseCheckpoint(const LeaseCheckpoint& checkpoint);
// Decode the body of a command. Return kCorruption when `body` is malformed.
StatusOr<LeaseExpiry> DecodeLeaseExpiry(std::string_view body);
StatusOr<LeaseCheckpoint> DecodeLeaseCheckpoint(std::string_view body);

std::string LeaseKey(int64_t id);
Status DecodeLeaseKey(std::string_view key, int64_t* id);

// Returns the key of the record that attaches `user_key` to the lease. With an empty `user_key`,
// returns the prefix of all such keys of this lease.
std::string LeaseAttachmentKey(int64_t id, std::string_view user_key);
// Decodes a LeaseAttachmentKey. `user_key` points into `key`.
Status DecodeLeaseAttachmentKey(std::string_view key, int64_t* id, std::string_view* user_key);

std::string EncodeLeaseRecord(std::string_view key, const Lease& lease);
StatusOr<Lease> DecodeLeaseRecord(std::string_view key, std::string_view bytes);

}  // namespace raftkv::store
