// Describes the tables that are added to the applied state while it is in use (Engine::AddKvTables).
#pragma once

#include <cstdint>

#include <rocksdb/options.h>
#include <rocksdb/table_properties.h>

namespace raftkv::store {

// Returns the options with which rocksdb::SstFileWriter makes such a table.
//
// RocksDB notes an added table's sequence number only in the MANIFEST. Salvage must order the tables
// without that, so each gets `sequence` as a property. It must be above those of all earlier writes to
// kv, and below those of all later ones.
rocksdb::Options AddedTableOptions(rocksdb::Env* env, uint64_t sequence);

// The name of that property. Its value is a decimal number.
inline constexpr char kSequenceProperty[] = "raftkv.sequence";

}  // namespace raftkv::store
