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
inline auto OpenInto(std::unique_ptr<rocksdb::DB>* db) { return std::out_ptr(*db); }
#endif

}  // namespace raftkv::store
