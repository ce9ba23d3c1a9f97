// Sets every RocksDB option that this project uses. engine_options.cc gives the reasons.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/options.h>

#include "store/engine/engine.h"

namespace raftkv::store {

// The usual settings of merges in kv, which merges/merge_planner.h changes as needed.
inline constexpr int kLevel0Trigger = 20;
inline constexpr int kLevel0SlowsWrites = 48;
inline constexpr int kLevel0StopsWrites = 60;
// Writes of kv wait while it has this many full memtables.
inline constexpr int kKvMemtables = 3;
inline constexpr uint64_t kLevelBaseMemtables = 4;
inline constexpr uint64_t kKvFileMebibytes = 64;

// Names of the column families. They are stored on disk, so never change them.
inline constexpr char kRaftMetaFamily[] = "raft_meta";
inline constexpr char kRaftLogFamily[] = "raft_log";
inline constexpr char kKvFamily[] = "kv";  // or KvFamilyName of an id

// Returns the name of the applied state's column family after a snapshot replaced it: "kv.7" for
// the id 7. The id 0 stands for "kv" itself.
std::string KvFamilyName(uint64_t id);
// Returns the id in a name that KvFamilyName made, or nothing for any other name.
std::optional<uint64_t> ParseKvFamilyName(std::string_view name);

// Values of kv that have this size or more lie in blob files, outside the tables.
inline constexpr uint64_t kLargeValueBytes = 2 << 10;

// Returns the options for the whole database. They never create a database; only Bootstrap turns
// that on.
rocksdb::DBOptions DatabaseOptions(const EngineOptions& options);

// Returns the part of block_cache_bytes that is not for RocksDB but for the index of live keys
// (live/live_index.h).
uint64_t LiveIndexBytes(const EngineOptions& options);

// Returns all column families in the order that Engine expects: RocksDB's obligatory "default"
// (unused), raft_meta, raft_log, and those named in `kv_families`. They share one cache, so that
// one number bounds the memory of blocks, indexes and filters. Comparators are RocksDB's own, so
// that ldb and read-only opening work without our code. Only kv has a prefix extractor. A program
// that lacks the extractor can still read the files, but does not use the filter.
std::vector<rocksdb::ColumnFamilyDescriptor> ColumnFamilies(
    const EngineOptions& options, const std::vector<std::string>& kv_families);

// Returns the options with which rocksdb::SstFileWriter makes tables for Engine::StageKv. The
// tables have the same form as those that kv's own compactions make at the bottom level. `env` is
// as in EngineOptions. A table that `has_large_values` is compressed as blob files are, which is faster.
rocksdb::Options StagedTableOptions(rocksdb::Env* env = nullptr, bool has_large_values = false);

}  // namespace raftkv::store
