// Scans one WAL file for damage. The scanner (wal_scanner.h) judges all files together.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>

#include <rocksdb/env.h>

#include "common/status.h"
#include "store/files/wal_scanner.h"

namespace raftkv::store {

struct WalFileScan {
  WalFileReport report;
  // What is wrong at `damage_offset`; empty if there is no damage.
  std::string damage;
  uint64_t damage_offset = 0;
  // The offset of an intact chunk at or after the damage, unless that chunk only continues a record
  // with a hole where sectors were not written.
  std::optional<uint64_t> intact_offset;
  // The offset just after the last byte that is not zero.
  uint64_t data_end = 0;
  // Whether there are only zeros from the damage on.
  bool zero_tail = false;
};

// Receives each complete record that lies before any damage: the offset of its first chunk, and its
// payload, which is a write batch. The payload is valid only during the call.
using WalRecordFn = std::function<void(uint64_t offset, std::string_view payload)>;

// Reads the file once. Memory use is bounded; with `on_record`, the bound is the size of the
// largest record. Returns kIoError when the file can't be read, and kCancelled once `stop` is
// requested.
StatusOr<WalFileScan> ScanWalFile(const std::string& path, uint64_t file_number,
                                  const WalRecordFn& on_record = nullptr,
                                  rocksdb::Env* env = nullptr, const std::stop_token& stop = {});

}  // namespace raftkv::store
