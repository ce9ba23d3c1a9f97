// Speeds up reading a whole database in key order, by wrapping RocksDB's file system.
//
// Such a scan takes a value from each blob file in turn, and goes through each file from front to
// back. A large database has more blob files than a scan may keep open. So the files beyond that limit
// hold a descriptor only while they read, and blob files read many values at once.
//
// No file may be changed or deleted while the database is open. That is true of a checkpoint.
#pragma once

#include <cstddef>
#include <memory>

#include <rocksdb/file_system.h>

namespace raftkv::store {

// Returns a file system whose blob files each have a buffer of `buffer_bytes`. At most `descriptors_max` files keep their descriptor between reads.
std::shared_ptr<rocksdb::FileSystem> NewScanFileSystem(std::shared_ptr<rocksdb::FileSystem> base,
                                                       size_t buffer_bytes, int descriptors_max);

inline constexpr size_t kScanBuffersBytes = 32 << 20;

// Returns the size of each buffer, so that those of `file_count` files take at most `all_bytes`.
size_t ScanBufferBytes(size_t file_count, size_t all_bytes = kScanBuffersBytes);

}  // namespace raftkv::store
