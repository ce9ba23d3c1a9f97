// Reads RocksDB's WAL files before RocksDB does, and distinguishes damage from a write that a crash
// cut off. Changes nothing.
//
// None of RocksDB's recovery modes does that (docs/internals/durability.md): point-in-time drops synced
// records after a flipped bit, absolute refuses a write that a crash did cut off.
//
// Like RocksDB, the scanner does not see the zeros that are written ahead of the log
// (store/files/wal_file_system.h).
//
// The rule: a crash can only leave bad bytes where nothing was synced after them. So bad bytes at
// the end of the log are a torn write, and bad bytes with anything intact after them are damage.
// There is one exception. A power failure that wrote the pages of one write out of order leaves a
// sector of zeros inside the record, and intact parts of the same record after it. That is a torn
// write too.
//
// In one case the scanner refuses a healthy file, on purpose: a cut-off write looks like damage if
// its own payload holds an intact WAL chunk, because a client stores such files as values.
//
// The WAL alone can't tell everything. Damage to the very last record of the newest file, synced
// and acknowledged, looks like a write that was cut off. Only evidence from outside the WAL can
// tell the two apart (docs/internals/durability.md).
#pragma once

#include <cstdint>
#include <stop_token>
#include <string>
#include <vector>

#include <rocksdb/env.h>

#include "common/status.h"

namespace raftkv::store {

// Says how RocksDB should treat the WAL files, given what ScanWalFiles found.
enum class WalRecovery {
  kClean,     // no torn write: any error while replaying is damage
  kTornTail,  // the newest file ends in a write that was cut off: replay up to there
};

// Holds what the scan found in one file.
struct WalFileReport {
  std::string name;  // e.g. 000012.log
  uint64_t bytes = 0;
  uint64_t records = 0;      // logical records read whole
  uint64_t writes = 0;       // records that hold updates
  uint64_t valid_bytes = 0;  // up to the end of the last whole record
};

struct WalScan {
  WalRecovery recovery = WalRecovery::kClean;
  std::vector<WalFileReport> files;  // oldest first
  // With kTornTail: what will be cut off, to be logged.
  std::string torn_file;
  uint64_t torn_offset = 0;
  uint64_t torn_bytes = 0;
};

// Scans every WAL file in `db_path`. Returns kCorruption, with the file, the offset and what to do,
// when there is anything intact after damage, or damage in a file that is followed by a file with
// data. Returns kIoError when a file can't be read, kNotFound when there is no such directory, and
// kCancelled once `stop` is requested. `env` is as in EngineOptions.
StatusOr<WalScan> ScanWalFiles(const std::string& db_path, rocksdb::Env* env = nullptr,
                               const std::stop_token& stop = {});

}  // namespace raftkv::store
