// Lets RocksDB use an EntryList (entry_list.h) for its memtables. Nothing on disk depends on this.
#pragma once

#include <memory>

#include <rocksdb/memtablerep.h>

namespace raftkv::store {

// The column family must have RocksDB's usual comparator, and the database must not allow concurrent
// writes to a memtable.
std::shared_ptr<rocksdb::MemTableRepFactory> NewMemtableFactory();

}  // namespace raftkv::store
