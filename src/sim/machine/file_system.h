// Makes a SimDisk available to RocksDB as a file system.
#pragma once

#include <memory>

#include <rocksdb/env.h>
#include <rocksdb/file_system.h>

#include "sim/machine/clock.h"
#include "sim/machine/disk.h"

namespace raftkv::sim {

// Returns a file system that keeps its files on `disk`. Both arguments must outlive the file system
// and all files that it opened.
std::shared_ptr<rocksdb::FileSystem> NewSimFileSystem(SimDisk* disk, const SimClock* clock);

// Returns a logger that drops RocksDB's log, because the log contains addresses and times, which
// differ between runs.
std::shared_ptr<rocksdb::Logger> NewNullLogger();

}  // namespace raftkv::sim
