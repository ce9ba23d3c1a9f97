// Closes blob files when they are deleted, by wrapping RocksDB's file system.
//
// RocksDB 7.8 keeps a blob file open once a value in it was read, even after it has deleted the
// file. The disk gets the space back only when the file is closed, which may not happen before the
// process ends.
#pragma once

#include <memory>

#include <rocksdb/file_system.h>

namespace raftkv::store {

std::shared_ptr<rocksdb::FileSystem> NewBlobFileSystem(std::shared_ptr<rocksdb::FileSystem> base);

}  // namespace raftkv::store
