// Reads the part of a damaged log that is proven to be valid (see Prove).
#pragma once

#include <string>
#include <utility>
#include <vector>

#include <rocksdb/db.h>

#include "common/status.h"
#include "common/types.h"
#include "raft/log_reader.h"
#include "tools/dump/salvage/salvage_database.h"

namespace raftkv::tools::dump {

// No function is thread-safe.
class SalvagedLog : public raft::LogReader {
 public:
  // Creates a reader. Both arguments must outlive it.
  SalvagedLog(const SalvagedDatabase& database, const TableList& tables);

  // Returns whether the log is known to begin at 1: its start is on record, and it was never cut.
  bool BeginsAtOne() const { return knows_start_ && before_first_.index.none(); }
  LogPosition before_first() const { return before_first_; }
  // Returns the commit index in the newest remaining hard state, or none if no hard state remains.
  Index commit() const { return commit_; }
  // Returns the position of the last remaining entry, proven or not; the index is none if no entry
  // remains. If that entry is damaged, the term is the highest possible one.
  StatusOr<LogPosition> End() const;

  // Finds the entries that are proven to follow a state as of `after`: they are intact and
  // contiguous, their terms never decrease, and none of them can have been replaced by an entry in
  // a lost table.
  Status Prove(const LogPosition& after);

  // Returns the index of the last proven entry, or that of Prove's `after` if there is none.
  Index last() const { return last_; }
  // Describe the entries after last(): why they are not proven (empty if there are none), how many
  // of them are intact, and the index of the last intact one.
  const std::string& stopped_by() const { return stopped_by_; }
  uint64_t unproven() const { return unproven_; }
  Index unproven_last() const { return unproven_last_; }

  // Reads proven entries.
  Status Read(Index from, Index to, uint64_t bytes_max, std::vector<Entry>* out) const override;

 private:
  std::unique_ptr<rocksdb::Iterator> Entries() const;
  std::string CheckJoin(const LogPosition& after) const;
  bool MayBeInLostTable(Index index) const;

  rocksdb::DB* const db_;
  rocksdb::ColumnFamilyHandle* const family_;
  std::vector<std::pair<Index, Index>> lost_;  // the ranges of lost tables
  LogPosition before_first_;
  bool knows_start_ = false;
  Index commit_;
  Index last_;
  std::string stopped_by_;
  uint64_t unproven_ = 0;
  Index unproven_last_;
};

}  // namespace raftkv::tools::dump
