// Lets one call of rocksdb::DB::Open and its relatives fit every version of RocksDB.
#pragma once

#include <memory>

#include <rocksdb/db.h>
#include <rocksdb/version.h>

namespace raftkv::store {

// The last argument of those functions, which take a plain pointer before RocksDB 10. `db` owns the
// database once the statement has ended.
#if ROCKSDB_MAJOR >= 10
inline std::unique_ptr<rocksdb::DB>* OpenInto(std::unique_ptr<rocksdb::DB>* db) { return db; }
#else
class OpenInto {
 public:
  explicit OpenInto(std::unique_ptr<rocksdb::DB>* db) : db_(db) {}
  ~OpenInto() { db_->reset(opened_); }
  OpenInto(const OpenInto&) = delete;
  OpenInto& operator=(const OpenInto&) = delete;

  // NOLINTNEXTLINE(google-explicit-constructor): it stands in for that pointer
  operator rocksdb::DB**() { return &opened_; }

 private:
  std::unique_ptr<rocksdb::DB>* db_;
  rocksdb::DB* opened_ = nullptr;
};
#endif

}  // namespace raftkv::store
