// Writes zeros ahead of the data in RocksDB's WAL files, and hides them from readers, by wrapping
// RocksDB's file system.
//
// This makes syncs cheaper. A sync after an append makes the file system commit the new size and
// new blocks to its journal. If the file's blocks exist and were written before, a sync only writes
// the data. A put by a single client then takes a tenth less time (docs/internals/architecture.md).
//
// A file that was not closed, because of a crash or because it is in use, ends in such zeros. They
// are not part of the log. RocksDB and the WAL scanner read WAL files through this file system, so
// for them a file ends after its last record. Closing a file cuts the zeros off.
#pragma once

#include <cstdint>
#include <memory>

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

namespace raftkv::store {

// How many bytes of zeros are written at a time. Each piece costs a commit of the journal, so
// larger is better, but the next sync has to write all of it, and delays its writes.
inline constexpr uint64_t kWalFillBytes = 128 << 10;

// Says whether a WAL file may be written to while it is read, so that it may end in an incomplete
// write.
enum class WalReading { kAtRest, kWhileWritten };

// Returns a file system on top of `base` that writes and hides the zeros. With a `fill_bytes` of 0
// no zeros are written, but those in existing files are still hidden. If zeros can't be written
// because the disk is full, the file is used as far as it goes.
std::shared_ptr<rocksdb::FileSystem> NewWalFileSystem(std::shared_ptr<rocksdb::FileSystem> base,
                                                      uint64_t fill_bytes, WalReading reading);

// Returns the default environment, which accesses the machine's files through this file system and
// those of table_file_system.h, blob_file_system.h and reserve_file_system.h. An engine uses it if
// its options have no environment.
rocksdb::Env* DefaultEnv(WalReading reading = WalReading::kAtRest);

}  // namespace raftkv::store
