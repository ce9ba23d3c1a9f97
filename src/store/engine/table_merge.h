// Merges chosen tables of the applied state, without filling the disk.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <vector>

#include "store/engine/engine.h"

namespace raftkv::store {

// Describes one call of CompactFiles. Below level 0, RocksDB adds the tables that overlap `tables`.
struct TableMerge {
  std::vector<std::string> tables;
  int level = 0;                          // of the output
  uint64_t table_bytes_max = UINT64_MAX;  // of the output
};

// Runs `merge` on this thread. It fails with IsReserveReached, and changes nothing, if less than
// `reserve_bytes` would stay free, or at its next write after `canceled` was set. The engine must
// have a MergeGuard. `outputs` gets the names of the new tables. Both pointers may be null.
rocksdb::Status RunTableMerge(Engine* engine, const FamilyHandle& kv, const TableMerge& merge,
                              uint64_t reserve_bytes, const std::atomic<bool>* canceled,
                              std::vector<std::string>* outputs = nullptr);

}  // namespace raftkv::store
