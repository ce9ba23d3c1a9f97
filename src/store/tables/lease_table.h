// Reads and changes leases and their attached keys for the apply thread. Reads see what is on disk
// together with the changes of the current batch.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string_view>
#include <utility>

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include "store/engine/engine.h"
#include "store/live/live_index.h"
#include "store/records/lease.h"
#include "store/rights/key_set.h"

namespace raftkv::store {

class SlicedBatch;

// The apply thread owns this object. Its functions abort on a RocksDB error or a damaged record.
class LeaseTable {
 public:
  // `index` is as in unversioned_records.h; Flush keeps it up to date. Reads also see `slices`.
  LeaseTable(rocksdb::DB* db, FamilyHandle kv, LiveIndex* index, const SlicedBatch* slices)
      : db_(db), kv_(std::move(kv)), index_(index), slices_(slices) {}

  std::optional<Lease> Find(int64_t id) const;
  // Returns whether keys may be attached to the lease: it exists, and is not ending.
  bool Takes(int64_t id) const;

  // Adds or replaces a lease.
  void Store(const Lease& lease) { changed_[lease.id] = lease; }
  // Removes a lease, which must have no keys any more.
  void Remove(int64_t id) { changed_[id] = std::nullopt; }

  // Moves a key from one lease to another; 0 is none. `user_key` must live until Flush.
  void Move(std::string_view user_key, int64_t from, int64_t to);

  // Calls `take` with the keys attached to a lease, from `first` on in byte order, until it returns
  // false. The key is valid during the call only. `take` must not change the table.
  void ForEachKey(int64_t id, const std::function<bool(std::string_view)>& take,
                  std::string_view first = {}) const;
  // Returns whether the lease has a key that is not in `keys`. The time depends on the number of
  // ranges in `keys`, not on how many keys the lease has.
  bool HasKeyOutside(int64_t id, const KeySet& keys) const;

  // Adds the changes to `batch`, which ends with the entry `applied`, and forgets them.
  void Flush(Index applied, rocksdb::WriteBatch* batch);
  // Does that only for the attached keys. For a slice, `now` is none, and the index is left alone.
  void FlushKeys(Revision now, rocksdb::WriteBatch* batch);

 private:
  using Attachment = std::pair<int64_t, std::string_view>;  // lease and key

  rocksdb::DB* db_;
  FamilyHandle kv_;
  LiveIndex* index_;
  const SlicedBatch* slices_;

  // Changes in the current batch: leases (none: removed), and attachments (false: removed).
  std::map<int64_t, std::optional<Lease>> changed_;
  std::map<Attachment, bool> changed_keys_;
};

}  // namespace raftkv::store
