// Extracts the key prefixes from which RocksDB builds the bloom filters of the kv column family.
#pragma once

#include <rocksdb/slice_transform.h>

namespace raftkv::store {

// Returns a new prefix extractor, which the options own.
//
// A data key's prefix is everything but its revision, so that a filter tells whether a memtable or
// a file holds any version of a key. A put of a new key then reads no data block. A session key is
// its own prefix. Other kinds of keys are read only by scans and have no prefix.
//
// The extractor affects only speed: scans ask for total order, reads of one key check what they
// find, and a database written with the extractor opens without it (ldb does that).
const rocksdb::SliceTransform* NewKvPrefixTransform();

}  // namespace raftkv::store
