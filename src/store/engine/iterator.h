// Makes iterators that report every read error. All iterators over a database come from here, and
// tests/layers enforces that.
//
// RocksDB before 8.7 can drop an error (its pull requests 11782 and 11786). If the first block that
// an iterator needs from the next table of a level is damaged, unreadable, or missing from the
// cache in a cache-only read, the iterator skips the rest of that level and reports success. Only
// the code that handles range deletions does this, so these iterators switch that code off.
#pragma once

#include <memory>

#include <rocksdb/db.h>
#include <rocksdb/iterator.h>
#include <rocksdb/options.h>

namespace raftkv::store {

// Returns an iterator that ignores range deletions. That is right for raft_meta and kv, which have
// none, and for raft_log from the log's start on, because only entries before it are deleted so.
//
// Check status() whenever the iterator is not valid, and before the next seek, which clears it.
std::unique_ptr<rocksdb::Iterator> OpenIterator(rocksdb::DB* db,
                                                rocksdb::ColumnFamilyHandle* family,
                                                rocksdb::ReadOptions options = {});

// Returns an iterator that honours range deletions, and so may skip records without an error. Use
// it only before the log's start, and only where a skipped record does no harm.
std::unique_ptr<rocksdb::Iterator> OpenLossyIterator(rocksdb::DB* db,
                                                     rocksdb::ColumnFamilyHandle* family,
                                                     const rocksdb::ReadOptions& options = {});

}  // namespace raftkv::store
