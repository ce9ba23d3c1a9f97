// Opens a node's single RocksDB database, and owns every option and the three column families:
//
//   raft_meta  who this node is, its hard state and membership    WAL on, synced by the log writer
//   raft_log   the Raft log                                       WAL on, synced by the log writer
//   kv         applied state and the position it stands for       WAL off, written by apply
//
// There is one database, not two, because RocksDB syncs the closed WAL files before it flushes a
// column family. So applied state that reaches the disk is never ahead of the log it came from.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include <rocksdb/db.h>
#include <rocksdb/options.h>

#include "common/status.h"
#include "common/types.h"
#include "store/files/rocksdb_status.h"
#include "store/files/scan_file_system.h"
#include "store/files/wal_scanner.h"

namespace raftkv::store {

class MergeGuard;
class WriteRoom;

// The directory's format. A directory with a higher number is refused.
inline constexpr uint32_t kFormatVersion = 1;

// Names the node that a directory belongs to. Bootstrap writes it once.
struct NodeIdentity {
  uint32_t format_version = kFormatVersion;
  ClusterId cluster;
  NodeId node;
  std::string node_name;

  bool operator==(const NodeIdentity&) const = default;
};

struct EngineOptions {
  std::string path;
  WalRecovery wal_recovery = WalRecovery::kClean;
  // The memory for caching what is on disk. Three quarters are for RocksDB's blocks, a quarter for
  // the index of live keys (live/live_index.h).
  uint64_t block_cache_bytes = 256 << 20;
  uint64_t kv_memtable_bytes = 64 << 20;
  // The size of the log's memtable. It has room for the entries between two planned flushes of the
  // log (server/upkeep/upkeep.h), and for those that arrive during a flush of kv. Only with that
  // much room are most entries deleted before they would be written to a table.
  uint64_t log_memtable_bytes = 128 << 20;
  // Once the live WAL files exceed this size, the column families that still need them are flushed,
  // so that they can be deleted. The files do grow to this size, because the few records of
  // raft_meta need them until something else causes a flush of raft_meta. A start reads all WAL
  // files, so this limit allows no more than the memtables of the log and of kv would need anyway.
  uint64_t wal_bytes_max = 256 << 20;
  // The MANIFEST is read twice at each start; RocksDB starts a new one past this size. That holds
  // more than the tables of a terabyte need: no change of the tables may pass it by itself.
  uint64_t manifest_bytes_max = 16 << 20;
  // How many tables are kept open, each with a descriptor. A read or a compaction that needs more
  // at once may exceed this for a while.
  int open_tables_max = 1024;
  // Tells OpenReadOnly that the database is read in key order, and that its files do not change
  // (scan_file_system.h). It is ignored with a `secondary_path`.
  bool is_scanned = false;
  // Tells OpenReadOnly to leave out raft_log, whose part of the WAL would otherwise be held in memory.
  // Engine::raft_log is then null.
  bool skips_log = false;
  // Tells Open that the WAL files are links to those of another database, and must keep their
  // contents. Nothing that has to survive a crash may then be written.
  bool shares_wal = false;
  // What one read of the whole database may take for the buffers of its blob files.
  uint64_t scan_buffers_bytes = kScanBuffersBytes;
  // Automatic merges of the applied state leave this much of the disk free (merge_guard.h).
  uint64_t reserve_bytes = 0;
  // A merge that drops deleted entries of the log may use the reserve, down to this many free bytes.
  uint64_t log_merge_floor_bytes = 1 << 20;
  // If set, automatic merges wait until the planner allows them (merges/merge_planner.h).
  bool has_merge_planner = false;
  // Set if the log has a thread of its own, which writes of kv must not stall (write_room.h).
  bool has_log_writer = false;
  bool merges_tables = true;    // false for a short-lived copy, whose merges would only take space
  rocksdb::Env* env = nullptr;  // for fault injection in tests; not owned; null: the default
  // The place where OpenReadOnly may write its own info log while a node runs on the database.
  // Nothing else uses it.
  std::string secondary_path;
};

// Keeps a column family open while it is in use. Releasing the last reference destroys the handle,
// and the data with it if the family was dropped meanwhile. All references must be released before
// the engine is destroyed.
using FamilyHandle = std::shared_ptr<rocksdb::ColumnFamilyHandle>;

// All functions are thread-safe. RocksDB errors are mapped to kIoError, kCorruption or kNotFound
// with a message.
class Engine {
 public:
  // Makes a new database in `path`, which must not exist. The database holds `identity` and the
  // extra records (key, value) in raft_meta, durably. It is built in another directory and renamed,
  // so that `path` either does not exist or is complete. Removes what an interrupted attempt left.
  // `kv_tables` (as for StageKv) become the applied state, to restore a backup.
  static Status Bootstrap(const EngineOptions& options, const NodeIdentity& identity,
                          const std::vector<std::pair<std::string, std::string>>& raft_meta,
                          const std::vector<std::string>& kv_tables = {});

  // Opens a database that Bootstrap made. Never creates anything: a missing or damaged CURRENT or
  // MANIFEST is kCorruption, on every try. Returns kNotFound when `path` does not exist, and
  // kFailedPrecondition when the format is newer or there are other column families. When this
  // returns, everything that was found is in tables and synced, including what a killed process had
  // written and not synced. The WAL files that were found are then empty or gone, so that no later
  // write ends up behind a torn one.
  static StatusOr<std::unique_ptr<Engine>> Open(const EngineOptions& options);

  // Opens a database for inspection: takes no lock, changes no byte, and replays the WAL in memory.
  // While a node runs on the database, this needs `secondary_path`. It then shows the state at some
  // moment of the opening, without changes that were applied and not yet flushed, since kv has no
  // WAL. The running node can make the opening fail; then try again.
  static StatusOr<std::unique_ptr<Engine>> OpenReadOnly(const EngineOptions& options);

  // Closes the database without a flush (see FlushKv). Everything that uses the engine must have
  // stopped.
  ~Engine();
  Engine(const Engine&) = delete;
  Engine& operator=(const Engine&) = delete;

  rocksdb::DB* db() { return db_.get(); }
  MergeGuard* merge_guard() const { return merge_guard_.get(); }  // null without a planner
  rocksdb::ColumnFamilyHandle* raft_meta() { return raft_meta_; }
  rocksdb::ColumnFamilyHandle* raft_log() { return raft_log_; }
  // Returns the column family that holds the applied state now. Installing a snapshot replaces it,
  // so a reader must keep the handle for as long as it reads.
  FamilyHandle kv() const;

  const NodeIdentity& identity() const { return identity_; }
  // Returns how much memory the index of live keys may take (live/live_index.h).
  uint64_t live_index_bytes() const { return live_index_bytes_; }
  int open_tables_max() const { return open_tables_max_; }

  // Blocks until a batch of `bytes` can be written to kv without stalling the log.
  void AwaitRoomInKv(uint64_t bytes);
  // Returns what to add to RocksDB's limits on level 0 of kv.
  int spare_level0_tables() const;

  // These are as in EngineOptions, until they are resized.
  uint64_t scan_buffers_bytes() const { return scan_buffers_bytes_; }
  uint64_t kv_memtable_bytes() const { return kv_memtable_bytes_; }
  uint64_t log_memtable_bytes() const { return log_memtable_bytes_; }
  // Returns how far a read of a whole column family reads ahead. Each table of level 0 has a buffer.
  size_t readahead_bytes() const { return scan_buffers_bytes_ / 16; }
  // Returns EngineOptions::env, which may be null.
  rocksdb::Env* env() const { return env_; }
  // Takes effect at once, except for reads that have begun. Call KvStore::FitIndexToEngine next.
  void ResizeCaches(uint64_t block_cache_bytes, uint64_t buffers_bytes);
  // Flushes the memtables that are far above their new size, and waits for that.
  Status ResizeMemtables(uint64_t kv_bytes, uint64_t log_bytes);

  // Writes kv's memtable to disk and waits. Everything applied before the call is then durable.
  Status FlushKv();
  // Writes the memtables of raft_meta and raft_log to disk and waits. If kv was flushed too, older
  // WAL files are then no longer needed and are deleted.
  Status FlushLog();
  // Flushes every column family and syncs the WAL, so that the next start has nothing to replay.
  // This is the last step of a clean stop.
  Status FlushAll();

  // --- Replacing the whole applied state, to install a snapshot ---
  //
  // The new state is staged as a column family of its own, named "kv.<id>". The record `kv_family`
  // in raft_meta says which family is the applied state ("kv" if there is no record). Writing that
  // record switches over in one batch, so a crash leaves either the old state or the new one. Open
  // removes families that are not the applied state.

  // Makes a column family out of sorted tables and syncs it. The tables are made by
  // rocksdb::SstFileWriter with StagedTableOptions (engine_options.h), and are moved into the
  // database. Returns the family's id, which no other family in this directory has. Tables whose
  // keys overlap are kInvalidArgument.
  StatusOr<uint64_t> StageKv(const std::vector<std::string>& tables);
  // Removes a staged family that will not be used. Returns kNotFound when there is none with that
  // id.
  Status DropStagedKv(uint64_t id);
  // Returns the raft_meta record that makes the staged family `id` the applied state. The log
  // writer writes it, in one batch with the log's new start.
  static std::pair<std::string, std::string> KvFamilyRecord(uint64_t id);
  // Switches kv() to the staged family, once its KvFamilyRecord is on disk. Drops the former
  // family; its files are deleted when its last handle is released. Returns kFailedPrecondition
  // when the record names another family.
  Status AdoptStagedKv(uint64_t id);

  // Returns the path for a temporary file of a batch that is written in slices. Open deletes such files.
  std::string SlicePath(uint64_t number) const;
  // Deletes such files from the database in `path`, which nobody may have open for writing.
  static Status RemoveSlices(const std::string& path, rocksdb::Env* env);
  // Moves tables (added_tables.h) into kv, durably and all at once, as if they were its newest write.
  // Their keys must not overlap. Only the thread that writes kv may call this.
  Status AddKvTables(const std::vector<std::string>& tables);

  // Makes a hard-linked copy of the current database in `path`, which must not exist. Flushes kv
  // first, and does not hold up writes. Open the copy with OpenReadOnly; remove it with RemoveTree.
  Status MakeCheckpoint(const std::string& path);

  // Deletes the files that the database does not need, such as the output of a cancelled merge.
  Status DeleteUnusedFiles();

  // Returns the value of `key` in kv as of the last flush. Reads with ReadTier kPersistedTier,
  // which is right only for a column family that is written without WAL. Returns kNotFound before
  // the first flush.
  StatusOr<std::string> GetFlushedKv(const std::string& key) const;

  // Returns a RocksDB integer property of one column family, or 0 if it can't be read.
  uint64_t IntProperty(rocksdb::ColumnFamilyHandle* family, const std::string& name) const;
  // Returns how much of the database's disk is free.
  StatusOr<uint64_t> FreeBytes() const;
  uint64_t reserve_bytes() const { return reserve_bytes_; }
  // Returns the size in bytes of all SST, blob and WAL files.
  uint64_t DiskBytes() const;
  // Returns the size of the unflushed memtables of the log and of kv. Flushes write at most about
  // as much.
  uint64_t MemtableBytes() const;

 private:
  Engine() = default;
  enum class Access { kWrite, kRead, kReadWhileRunning };
  // Opens the database. `kv_families` names the families that may be the applied state.
  Status OpenDatabase(const rocksdb::DBOptions& db_options, const EngineOptions& options,
                      const std::vector<std::string>& kv_families, Access access);
  FamilyHandle Own(rocksdb::ColumnFamilyHandle* handle);
  Status PrepareScan(uint64_t buffers_bytes, rocksdb::DBOptions* db_options);
  Status RetireWal();
  Status Close();

  // These functions are in engine_kv.cc.
  Status CheckBlobFiles() const;
  Status FindBlobFiles() const;
  Status ChooseKv(const std::map<uint64_t, FamilyHandle>& families);
  Status DropUnusedKv();
  StatusOr<uint64_t> KvFamilyOnRecord() const;
  StatusOr<FamilyHandle> TakeStaged(uint64_t id);
  Status Ingest(rocksdb::ColumnFamilyHandle* family, const std::vector<std::string>& tables);

  std::string path_;
  std::atomic<uint64_t> live_index_bytes_{0};
  std::atomic<uint64_t> scan_buffers_bytes_{0};
  std::atomic<uint64_t> kv_memtable_bytes_{0};
  std::atomic<uint64_t> log_memtable_bytes_{0};
  uint64_t reserve_bytes_ = 0;
  rocksdb::Env* env_ = nullptr;
  int open_tables_max_ = 0;
  rocksdb::ColumnFamilyOptions kv_options_;
  std::shared_ptr<MergeGuard> merge_guard_;  // null without a planner
  std::shared_ptr<WriteRoom> write_room_;    // null without a log writer
  std::unique_ptr<rocksdb::Env> scan_env_;   // null unless it is scanned; must outlive db_
  std::unique_ptr<rocksdb::DB> db_;
  rocksdb::ColumnFamilyHandle* raft_meta_ = nullptr;
  rocksdb::ColumnFamilyHandle* raft_log_ = nullptr;
  mutable std::mutex kv_mutex_;  // guards the next three
  FamilyHandle kv_;
  std::map<uint64_t, FamilyHandle> staged_;
  uint64_t last_kv_id_ = 0;  // the highest id ever used, as far as this directory knows
  NodeIdentity identity_;
};

// Stops RocksDB from counting the comparisons and block reads of the calling thread. Nobody reads
// these counts, and they cost a twelfth of a put, because RocksDB is a shared library and so each
// count needs calls to find the thread's copy. Call this when the thread starts its work; it costs
// nearly nothing.
void StopCountingOnThisThread();

}  // namespace raftkv::store
