// Writes RocksDB's info log, the file LOG in the database's directory. The log records flushes and
// compactions, for people who investigate how the database behaved.
#pragma once

#include <memory>
#include <string>

#include <rocksdb/env.h>

namespace raftkv::store {

// Returns a logger that appends to `directory`/LOG and starts a new file at 16 MiB; the four
// previous files are LOG.1 to LOG.4. The log is not part of the data, so a line that can't be
// written (the disk is full) is left out. RocksDB's own logger would end the process at the second
// such line (an assertion in 7.8's WritableFileWriter), and so take away a node that could still
// serve reads. Thread-safe.
std::shared_ptr<rocksdb::Logger> OpenInfoLog(const std::string& directory);

// Returns a logger that discards everything.
std::shared_ptr<rocksdb::Logger> NoInfoLog();

}  // namespace raftkv::store
