// Shows the reads of tables and blob files, and all writes and syncs, to the work meter
// (common/progress/work_meter.h).
#pragma once

#include <memory>

#include <rocksdb/file_system.h>

namespace raftkv::store {

std::shared_ptr<rocksdb::FileSystem> NewMeteredFileSystem(
    const std::shared_ptr<rocksdb::FileSystem>& base);

}  // namespace raftkv::store
