// Reads RocksDB's blob files, in which the large values of kv lie (engine_options.cc).
//
// A blob file is a header of 30 bytes, records, and a footer of 32 bytes. A record is
//
//   0   u64  length of the key
//   8   u64  length of the value, as it is stored (compressed)
//   16  u64  0
//   24  u32  masked CRC-32C of what comes before
//   28  u32  masked CRC-32C of key and value
//   32  ...  the key, then the value
//
// Integers are little-endian. A table refers to a value by file, offset and length, so a record
// that no table refers to is garbage. Source: RocksDB's db/blob/blob_log_format.h.
//
// RocksDB checks all of a record before it uses the value. The header of the file has no checksum,
// but each of its bits either must have one exact value, or means nothing.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include <rocksdb/env.h>

#include "common/status.h"

namespace raftkv::store {

inline constexpr uint64_t kBlobHeaderBytes = 30;
inline constexpr uint64_t kBlobFooterBytes = 32;
inline constexpr uint64_t kBlobRecordHeaderBytes = 32;

// Returns the number of the blob file called `name` (12 for 000012.blob), or 0 if `name` is not
// that of a blob file.
uint64_t BlobFileNumber(std::string_view name);

struct BlobFileScan {
  uint32_t family_id = 0;
  uint64_t values = 0;   // intact records
  uint64_t damaged = 0;  // records whose key or value is not what was written
  std::string first_damaged_key;
  // The error that makes the file unusable, as a whole or from some offset on: kCorruption, or
  // kIoError.
  Status status;
};

// Reads a blob file from beginning to end and checks every checksum.
BlobFileScan ScanBlobFile(const std::string& path);

}  // namespace raftkv::store
