// Reads leases from the kv column family, on any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <rocksdb/db.h>

#include "common/status.h"
#include "common/types.h"
#include "store/engine/engine.h"
#include "store/records/lease.h"
#include "store/rights/key_set.h"
#include "store/tables/unversioned_records.h"

namespace raftkv::store {

// Returns the lease with this id, if it exists. Fails with kCorruption for a damaged record, or
// with the disk's error.
StatusOr<std::optional<Lease>> ReadLease(rocksdb::DB* db, const FamilyHandle& kv, int64_t id);

// Returns up to `max` leases by ascending id, from the first one whose id is above `after`.
StatusOr<std::vector<Lease>> ReadLeases(const UnversionedRecords& records,
                                        std::optional<int64_t> after, size_t max);

// Returns the keys attached to a lease, in byte order.
StatusOr<std::vector<std::string>> ReadLeaseKeys(const UnversionedRecords& records, int64_t id);

// Calls `take` with the keys of one lease, from `first` on, until it returns false.
using LeaseKeyWalk = std::function<Status(std::string_view first,
                                          const std::function<bool(std::string_view)>& take)>;

// Returns whether the lease has a key that is not in `keys`; see LeaseTable::HasKeyOutside.
StatusOr<bool> LeaseHasKeyOutside(const LeaseKeyWalk& walk, const KeySet& keys);

struct UnversionedHash {
  uint32_t hash = 0;
  Index applied;  // the applied index of the state that was hashed
};
// Hashes all leases and attachments, users and roles. Members that applied the same entries get the
// same hash. `stop` is called now and then; if it returns true, the result is kCancelled.
StatusOr<UnversionedHash> HashUnversioned(rocksdb::DB* db, const FamilyHandle& kv,
                                          const std::function<bool()>& stop);

}  // namespace raftkv::store
