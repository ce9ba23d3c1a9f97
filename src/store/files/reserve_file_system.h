// Lets a thread's writes fail before the disk is full, by wrapping RocksDB's file system.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

#include <rocksdb/file_system.h>

namespace raftkv::store {

// Writes to the files that this thread creates from now on fail if they would leave less than
// `bytes` of the disk free. 0 ends that. They fail in the same way once `canceled` is set, which
// must outlive the files. The error is RocksDB's own for a merge that was cancelled or, as it can't
// cancel one that `is_automatic`, CompactionTooLarge.
void SetReserveOfThread(uint64_t bytes, const std::atomic<bool>* canceled = nullptr,
                        bool is_automatic = false);

// Returns RocksDB's default, except that the blocks kept for root never count as free.
std::shared_ptr<rocksdb::FileSystem> NewSystemFileSystem();

std::shared_ptr<rocksdb::FileSystem> NewReserveFileSystem(
    std::shared_ptr<rocksdb::FileSystem> base);

}  // namespace raftkv::store
