// Checks the properties of table files before RocksDB reads them, by wrapping its file system.
//
// Every block of a table ends in a checksum, which RocksDB checks before it uses the block, with
// one exception: the block of the table's properties. RocksDB may have changed that block itself
// when it ingested the table (a global sequence number; never in our tables, see Engine::StageKv),
// so it parses the block first and checks it later (ReadTablePropertiesHelper). Measured on
// Debian's 7.8.3: a flipped bit there is taken for a hash index, and an assertion ends the process
// without naming the file. RocksDB also does not check that the footer, which has no checksum,
// points into the file.
#pragma once

#include <memory>

#include <rocksdb/file_system.h>

namespace raftkv::store {

// Begins the names of the temporary files of a batch that is written in slices.
inline constexpr char kSliceFilePrefix[] = "slice.";

// Returns a file system that checks each table file when it is opened for random access, which is
// how RocksDB opens tables except to copy them. The opening fails with Corruption, with the file's
// name, if the properties or the footer are damaged, or if the table does not have the format that
// engine_options.cc asks for (one flipped bit can turn it into an older format). The check reads
// the last 8 KiB of the file, which RocksDB is about to read as well.
std::shared_ptr<rocksdb::FileSystem> NewTableFileSystem(std::shared_ptr<rocksdb::FileSystem> base);

}  // namespace raftkv::store
