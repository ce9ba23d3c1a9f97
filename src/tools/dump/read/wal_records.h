// Reads RocksDB's WAL files record by record. The WAL holds the Raft log and raft_meta; the applied
// state is written without it.
//
// The files do not record syncs. But one thread writes the log, one batch at a time, and syncs each
// batch before it writes the next (src/wal/log_writer.h). So every record but the last was on disk
// before the next one was begun, and whatever it acknowledged is there. The last record was
// written, but may not have been synced or acknowledged. One kind of batch is written without a
// sync: the single range deletion that removes old entries from the start of the log. It never
// follows an unsynced record.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "common/status.h"
#include "store/files/engine_files.h"
#include "store/files/wal_file_scan.h"

namespace raftkv::tools::dump {

enum class WalUpdateKind { kPut, kDelete, kSingleDelete, kDeleteRange, kMerge };

// Returns the name of a kind, such as "put" or "delete".
std::string_view WalUpdateKindName(WalUpdateKind kind);

// Describes one change in a batch. The views point into the record.
struct WalUpdate {
  WalUpdateKind kind = WalUpdateKind::kPut;
  uint32_t family = 0;  // its id; the MANIFEST has the name (manifest.h)
  std::string_view key;
  std::string_view value;  // for kDeleteRange: the key where the range ends
};

// Describes a write batch. It is valid only during the callback that receives it.
struct WalRecord {
  uint64_t offset = 0;    // the offset of its first chunk in the file
  uint64_t bytes = 0;     // the size of the batch
  uint64_t sequence = 0;  // the first change's sequence number; the others follow in order
  std::vector<WalUpdate> updates;
  Status status;  // kCorruption if the bytes are as written, but are not a valid batch
};

// Returns `batch` as a record without an offset. The record's views point into `batch`.
WalRecord ReadBatch(std::string_view batch);

// Calls `each` for every whole record before any damage, in order. The result says how the file
// ends. Its `damage` says exactly where and why reading stopped. Memory is bounded by the largest
// record.
StatusOr<store::WalFileScan> ForEachWalRecord(const store::WalFile& file,
                                              const std::function<void(const WalRecord&)>& each);

}  // namespace raftkv::tools::dump
