// Removes the versions that the compact revision made unreachable, in bounded steps.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include "store/engine/engine.h"
#include "store/records/applied_record.h"
#include "store/records/mvcc.h"

namespace raftkv::store {

// The apply thread owns this object.
//
// The compactor walks through the revision index, from where it last stopped up to the compact
// revision. A change at or below the compact revision makes the version that it replaced
// unreachable, because every read is at the compact revision or above, where the change hides that
// version. The index names the version that was replaced, so nothing else is read from disk.
//
// A tombstone below the compact revision is removed together with its own index entry. It has
// nothing older left to hide: the version that it replaced is removed in the same batch, and older
// versions were removed earlier. A tombstone at the compact revision itself stays until the next
// compaction, for a watch that starts there.
//
// Versions are removed by point deletes. A range delete for each key would write one tombstone
// instead of one for each version, but RocksDB 7.8 sorts the range tombstones of a memtable again
// for every read, and most keys have only one version to remove. SingleDelete would be undefined
// where a step is repeated after a crash.
class Compactor {
 public:
  Compactor(rocksdb::DB* db, FamilyHandle kv) : db_(db), kv_(std::move(kv)) {}

  // Looks at up to `entries_max` index entries and adds the removals to `batch`. Advances
  // `applied->compacted_to`, which must be written with the batch. Returns true while more remain.
  // Safe to repeat from an older state of the database.
  bool Step(size_t entries_max, AppliedRecord* applied, rocksdb::WriteBatch* batch);

 private:
  void Remove(std::string_view user_key, Revision revision, bool may_be_apart,
              rocksdb::WriteBatch* batch);
  void Delete(const rocksdb::Slice& key, rocksdb::WriteBatch* batch) const;
  void RemoveTimes(int64_t from, int64_t below, rocksdb::WriteBatch* batch);
  bool MayHaveApartValues() const;
  bool MayExist(const std::string& key) const;

  rocksdb::DB* db_;
  FamilyHandle kv_;
  // Where the walk towards `target_` continues. Kept only in memory: after a restart the walk
  // starts at compacted_to again, and removing versions twice does no harm.
  int64_t target_ = 0;  // 0: no walk under way
  Revision next_;
  std::vector<Revision> removed_;  // in the current step
  std::string key_;                // scratch
};

}  // namespace raftkv::store
