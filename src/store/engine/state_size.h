// Measures the applied state as etcd measures its database file: without the Raft log, and with
// the history that is not compacted yet.
#pragma once

#include <cstdint>

#include "store/engine/engine.h"

namespace raftkv::store {

struct StateSize {
  uint64_t table_bytes = 0;         // of tables, and of what waits in memory to be written to one
  uint64_t blob_bytes = 0;          // of blob files
  uint64_t blob_garbage_bytes = 0;  // the part of them that is known not to be in use
  uint64_t entries = 0;             // RocksDB's records and deletion markers together
  uint64_t deletions = 0;           // the markers alone; each may hide a record that takes space
  uint64_t long_key_weight = 0;     // of the tables (long_key_weight.h)

  uint64_t Bytes() const { return table_bytes + blob_bytes; }
  // Estimates what a defragmentation would leave. Takes deleted records to be of average size.
  uint64_t BytesInUse() const;
};

// Returns the size of the memtables of `kv`.
uint64_t UnflushedBytes(Engine* engine, rocksdb::ColumnFamilyHandle* kv);

// Has the right Bytes(), but counts only the records in memory.
StateSize EstimateState(Engine* engine);
// Counts those of the tables too. May wait for the disk, if one is not open.
StateSize MeasureState(Engine* engine);

}  // namespace raftkv::store
