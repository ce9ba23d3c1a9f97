// Reads the applied state as format 1 has it: each version is one record, with its value.
//
// Snapshots, backups and raftkv-dump read through this class, so they see the same records whether or
// not a store keeps its large values apart (records/value_record.h).
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include <rocksdb/db.h>
#include <rocksdb/iterator.h>
#include <rocksdb/options.h>

#include "store/engine/kv_kinds.h"

namespace raftkv::store {

// Works like a RocksDB iterator that goes forward in total order. Nobody may write to the column
// family meanwhile.
//
// If a value is missing, its stub is returned. That fails every check of a record, with a message
// that says why, and the caller can go on with the next key.
class WholeRecords {
 public:
  // An upper bound in `options` must outlive this object.
  WholeRecords(rocksdb::DB* db, rocksdb::ColumnFamilyHandle* kv, rocksdb::ReadOptions options);
  WholeRecords(const WholeRecords&) = delete;
  WholeRecords& operator=(const WholeRecords&) = delete;

  void Seek(std::string_view key);
  void Next();
  bool Valid() const { return status_.ok() && current_->Valid(); }
  std::string_view key() const { return current_->key().ToStringView(); }
  std::string_view value() const { return value_; }
  rocksdb::Status status() const { return status_.ok() ? current_->status() : status_; }

 private:
  void Arrive();
  void JoinValue();

  const std::string values_begin_ = std::string(1, kValueKind);
  const std::string values_end_ = std::string(1, kValueKind + 1);
  const rocksdb::Slice values_begin_slice_ = values_begin_;
  const rocksdb::Slice values_end_slice_ = values_end_;
  // One iterator for each part, because stepping onto a value would load it.
  std::unique_ptr<rocksdb::Iterator> before_values_;
  std::unique_ptr<rocksdb::Iterator> values_;
  std::unique_ptr<rocksdb::Iterator> behind_values_;
  rocksdb::Iterator* current_ = nullptr;
  rocksdb::Status status_;  // of reading a value
  std::string_view value_;
  std::string applied_;
};

}  // namespace raftkv::store
