// Migrates a store from format 1, by moving large values out of the records of their versions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include "common/status.h"
#include "store/engine/engine.h"
#include "store/records/applied_record.h"

namespace raftkv::store {

// Returns whether the store may keep values apart. It may not while it has format 1 and a member
// runs an older version, so that an upgrade can be taken back until it is complete. A store that knows
// no member yet may, unless it `holds_formats` (see EngineOptions).
StatusOr<bool> MayKeepValuesApart(rocksdb::DB* db, const FamilyHandle& kv, bool holds_formats);

// The apply thread owns this object.
//
// Each version is readable in either layout, and changes it in one batch. So a crash at any point
// leaves a whole store. The walk then begins again, and passes quickly over what it has moved.
class ValueMover {
 public:
  ValueMover(rocksdb::DB* db, FamilyHandle kv) : db_(db), kv_(std::move(kv)) {}

  // Reads about `bytes_max`, and adds the moves to `batch`. Updates `applied->layout`, which must be
  // written with the batch. Returns true while more remain. After an error, drop the batch.
  StatusOr<bool> Step(size_t bytes_max, AppliedRecord* applied, rocksdb::WriteBatch* batch);
  // Makes the next step begin at the first key.
  void Rewind() { next_.clear(); }

  // Returns the size of the values that this object has moved.
  uint64_t moved_bytes() const { return moved_bytes_; }

 private:
  rocksdb::DB* const db_;
  const FamilyHandle kv_;
  std::string next_;  // the data key at which the walk goes on; empty: the first
  uint64_t moved_bytes_ = 0;
};

}  // namespace raftkv::store
