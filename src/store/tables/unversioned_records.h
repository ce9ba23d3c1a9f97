// Walks the records of leases, of their keys and of sessions' times, without stepping over those
// that were removed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include <rocksdb/db.h>

#include "common/status.h"
#include "store/engine/engine.h"
#include "store/live/live_index.h"

namespace raftkv::store {

// These records have an index of their own (live/live_index.h). Its keys are theirs in RocksDB, and
// its revisions are positions in the log.
class UnversionedRecords {
 public:
  // Returns whether to go on. Only a lease has a `record`.
  using Visitor = std::function<StatusOr<bool>(std::string_view key, std::string_view record)>;

  // This is for the apply thread, or for a database that does not change. `index` may be null.
  UnversionedRecords(rocksdb::DB* db, FamilyHandle kv, LiveIndex* index = nullptr)
      : db_(db), kv_(std::move(kv)), index_(index) {}
  // This is for any thread, and shows the records as they are now. `applied` must have been published.
  UnversionedRecords(rocksdb::DB* db, FamilyHandle kv, LiveIndex* index, Index applied)
      : db_(db), kv_(std::move(kv)), index_(index), at_(static_cast<int64_t>(applied.value())) {
    Iterator();
  }
  UnversionedRecords(const UnversionedRecords&) = delete;

  // Returns kCancelled after `disk_records_max` records on disk, and kUnavailable if it needs a null `db`.
  Status Walk(std::string_view begin, std::string_view end, const Visitor& visit,
              size_t disk_records_max = SIZE_MAX) const;
  // Calls `take` with the user keys of a lease, from `first` on, until it returns false.
  Status ForEachLeaseKey(int64_t id, std::string_view first,
                         const std::function<StatusOr<bool>(std::string_view)>& take) const;

 private:
  class Walker;

  // Ends at `bound_`, and gives up after a run of removed records.
  rocksdb::Iterator* Iterator() const;

  rocksdb::DB* db_;
  FamilyHandle kv_;
  LiveIndex* index_;
  // The iterator may show a later state. The index gets each batch before RocksDB does, so it then has
  // all that differs read from the iterator.
  int64_t at_ = INT64_MAX;
  mutable std::string end_;
  mutable rocksdb::Slice bound_;
  mutable std::unique_ptr<rocksdb::Iterator> iterator_;
};

}  // namespace raftkv::store
