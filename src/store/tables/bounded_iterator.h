// Iterates over the keys of the kv column family that lie below a bound.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include <rocksdb/db.h>

#include "store/engine/iterator.h"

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

}  // namespace raftkv::store
