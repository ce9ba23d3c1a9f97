// Iterates over the keys of the kv column family that lie below a bound.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include <rocksdb/db.h>

#include "common/status.h"
#include "store/engine/iterator.h"
#include "store/files/rocksdb_status.h"

namespace raftkv::store {

// Holds a RocksDB iterator together with its upper bound, which must live as long as the iterator.
// The iterator sees keys in total order, whatever their prefix (kv_prefix.h), and becomes invalid
// at `end`. Seek it before use.
class BoundedIterator {
 public:
  BoundedIterator(rocksdb::DB* db, rocksdb::ColumnFamilyHandle* kv, std::string end,
                  const rocksdb::Snapshot* snapshot = nullptr)
      : end_(std::move(end)) {
    rocksdb::ReadOptions options;
    options.snapshot = snapshot;
    options.total_order_seek = true;
    options.iterate_upper_bound = &bound_;
    iterator_ = OpenIterator(db, kv, options);
  }
  BoundedIterator(const BoundedIterator&) = delete;

  rocksdb::Iterator* operator->() const { return iterator_.get(); }

  // Seek again afterwards.
  void SetEnd(std::string end) {
    end_ = std::move(end);
    bound_ = end_;
  }

 private:
  std::string end_;
  rocksdb::Slice bound_{end_};
  std::unique_ptr<rocksdb::Iterator> iterator_;
};

// Calls `visit` with the key and the record of everything of one kind, until it returns an error.
// `what` is as for FromRocksDb.
Status ForEachOfKind(rocksdb::DB* db, rocksdb::ColumnFamilyHandle* kv, char kind, const char* what,
                     const auto& visit) {
  const BoundedIterator it(db, kv, std::string(1, static_cast<char>(kind + 1)));
  for (it->Seek(std::string(1, kind)); it->Valid(); it->Next())
    RAFTKV_RETURN_IF_ERROR(visit(it->key().ToStringView(), it->value().ToStringView()));
  return FromRocksDb(it->status(), what);
}

}  // namespace raftkv::store
