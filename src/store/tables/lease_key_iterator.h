// Iterates over the records that attach keys to one lease.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include <rocksdb/db.h>

#include "store/engine/kv_kinds.h"
#include "store/records/lease.h"

namespace raftkv::store {

// Seek it to a LeaseAttachmentKey of the lease. It becomes invalid after the lease's last key.
// Without that bound, RocksDB would step over the deleted records of all following leases, and
// ending many leases would take quadratic time.
class LeaseKeyIterator {
 public:
  LeaseKeyIterator(rocksdb::DB* db, rocksdb::ColumnFamilyHandle* kv, int64_t id)
      : end_(id == INT64_MAX ? std::string(1, kLeaseKeyKind + 1) : LeaseAttachmentKey(id + 1, "")) {
    rocksdb::ReadOptions options;
    options.total_order_seek = true;
    options.iterate_upper_bound = &bound_;
    iterator_.reset(db->NewIterator(options, kv));
  }
  LeaseKeyIterator(const LeaseKeyIterator&) = delete;

  rocksdb::Iterator* operator->() const { return iterator_.get(); }

 private:
  const std::string end_;
  const rocksdb::Slice bound_{end_};
  std::unique_ptr<rocksdb::Iterator> iterator_;
};

}  // namespace raftkv::store
