// Collects the intact tables and WAL records of a damaged database in a scratch database.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <rocksdb/db.h>

#include "common/status.h"
#include "common/types.h"
#include "raft/log_reader.h"
#include "store/engine/engine.h"
#include "tools/dump/read/log_reader.h"
#include "tools/dump/salvage/salvage_tables.h"
#include "tools/support/scratch.h"

namespace raftkv::tools::dump {

// Describes the intact WAL records that follow damage. They are not applied, because something is
// missing before them.
struct WalTail {
  std::string damage;  // where and what; empty: all of the WAL was read
  uint64_t records = 0;
  Index first_entry;  // the first log entry in these records; none if they have no entries
  Index last_entry;
};

// Owns the scratch database. Not thread-safe.
class SalvagedDatabase {
 public:
  // Links the intact tables into the scratch directory and has RocksDB make a database of them
  // (RepairDB, in a child process). Then writes what the WAL adds to raft_meta and raft_log, in
  // order, up to the first damage that the tables do not make up for. Removes what an earlier
  // SalvagedDatabase left in the scratch directory; that object must have been destroyed.
  static StatusOr<std::unique_ptr<SalvagedDatabase>> Make(const std::string& db_path,
                                                          const TableList& tables,
                                                          const ScratchDirectory& scratch);
  ~SalvagedDatabase();

  rocksdb::DB* db() const { return db_.get(); }
  const WalTail& wal_tail() const { return tail_; }
  // Returns the keys of the applied state that are left out because their large values are lost.
  const std::vector<std::string>& lost_values() const { return lost_values_; }

  // Returns a column family, or null if nothing of it is left.
  rocksdb::ColumnFamilyHandle* family(const std::string& name) const;
  // Returns the name of the applied state's column family, as the record kv_family gives it. If
  // that record is lost, returns the newest such family.
  std::string KvFamily() const;

 private:
  SalvagedDatabase() = default;
  Status Open(const std::string& path);
  Status ReadWal(const std::string& db_path);

  std::unique_ptr<rocksdb::DB> db_;
  std::vector<rocksdb::ColumnFamilyHandle*> handles_;
  WalTail tail_;
  std::vector<std::string> lost_values_;
};

}  // namespace raftkv::tools::dump
