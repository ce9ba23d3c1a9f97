#include "datadir/open.h"

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "common/events/events.h"
#include "common/log.h"
#include "store/files/database_copy.h"
#include "store/files/engine_files.h"
#include "store/files/manifest_check.h"
#include "store/format_migration.h"

namespace raftkv::datadir {
namespace {

using Clock = std::chrono::steady_clock;

double SecondsSince(Clock::time_point begin) {
  return std::chrono::duration<double>(Clock::now() - begin).count();
}

StatusOr<Recovered> CheckAndRecover(store::Engine* engine, const OpenOptions& options) {
  return Recover(engine, {options.path, options.engine.env, options.stop});
}

// RocksDB makes a table of each memtable that it fills from the WAL, and a reader of the log holds
// an entry of each such table. So a long WAL gets the memory of the block cache, which is still empty.
StatusOr<std::unique_ptr<store::Engine>> OpenWithFewLogTables(const store::EngineOptions& usual,
                                                              uint64_t wal_bytes) {
  constexpr uint64_t kFewTables = 4;
  if (usual.env != nullptr || wal_bytes <= kFewTables * usual.log_memtable_bytes)
    return store::Engine::Open(usual);
  store::EngineOptions enlarged = usual;
  enlarged.log_memtable_bytes = std::max(usual.log_memtable_bytes, usual.block_cache_bytes);
  RAFTKV_ASSIGN_OR_RETURN(auto engine, store::Engine::Open(enlarged));
  const Status resized = engine->ResizeMemtables(usual.kv_memtable_bytes, usual.log_memtable_bytes);
  if (!resized.ok()) LogWarning("{}", resized.message());
  return engine;
}

std::string TrialCopyPath(const store::EngineOptions& engine) { return engine.path + "/trial"; }

// A read-only database holds its whole WAL in memory, and the WAL may have been written with far more
// memory than the node has now. A copy that is opened for writing moves it into tables instead.
bool NeedsTrialCopy(const store::EngineOptions& engine, uint64_t wal_bytes) {
  const uint64_t memory_bytes =
      engine.block_cache_bytes + 3 * engine.kv_memtable_bytes + 2 * engine.log_memtable_bytes;
  return engine.env == nullptr && wal_bytes > memory_bytes;
}

// The copy links the large files, so it needs about as much disk space as the start itself.
Status CheckTrialCopy(const store::EngineOptions& original, uint64_t wal_bytes,
                      const OpenOptions& options) {
  store::EngineOptions copy = original;
  copy.path = TrialCopyPath(original);
  copy.merges_tables = false;
  copy.shares_wal = true;
  // The check may need the slices' space. Deleting them loses nothing, as the log has their entry.
  RAFTKV_RETURN_IF_ERROR(store::Engine::RemoveSlices(original.path, rocksdb::Env::Default()));
  RAFTKV_RETURN_IF_ERROR(store::CopyDatabase(original.path, copy.path, copy.shares_wal));
  RAFTKV_ASSIGN_OR_RETURN(const auto engine, OpenWithFewLogTables(copy, wal_bytes));
  return CheckAndRecover(engine.get(), options).status();
}

// Opening the database for writing drops a write that a crash cut off, for good. So first look
// for anything that makes a start refuse: whoever examines the directory then finds it as it
// was. This reads the WAL twice, but few crashes cut off a write.
Status CheckBeforeDropping(const store::EngineOptions& engine_options, uint64_t wal_bytes,
                           const OpenOptions& options) {
  // A crash during an earlier check may have left its copy.
  if (engine_options.env == nullptr)
    RAFTKV_RETURN_IF_ERROR(store::RemoveTree(TrialCopyPath(engine_options)));
  if (NeedsTrialCopy(engine_options, wal_bytes)) {
    Status checked = CheckTrialCopy(engine_options, wal_bytes, options);
    RAFTKV_RETURN_IF_ERROR(store::RemoveTree(TrialCopyPath(engine_options)));
    if (checked.code() != Code::kIoError) return checked;
    // A file system without hard links may have no room for the copy, and yet enough for the start.
    LogWarning("checking {} MiB of WAL in memory, because that failed on the disk: {}",
               wal_bytes >> 20, checked.message());
  }
  RAFTKV_ASSIGN_OR_RETURN(const auto engine, store::Engine::OpenReadOnly(engine_options));
  return CheckAndRecover(engine.get(), options).status();
}

}  // namespace

StatusOr<Directory> Open(const OpenOptions& options) {
  store::EngineOptions engine = options.engine;
  engine.path = DatabasePath(options.path);
  Directory directory;
  // RocksDB takes some damage in the MANIFEST or the WAL for the file's end, and would open an older
  // state (docs/internals/durability.md).
  RAFTKV_RETURN_IF_ERROR(store::CheckManifest(engine.path, engine.env));
  const Clock::time_point scan_begin = Clock::now();
  RAFTKV_ASSIGN_OR_RETURN(directory.scan,
                          store::ScanWalFiles(engine.path, engine.env, options.stop));
  const double scan_seconds = SecondsSince(scan_begin);
  const store::WalScan& scan = directory.scan;
  engine.wal_recovery = scan.recovery;
  if (options.purpose == Purpose::kInspect) {
    RAFTKV_ASSIGN_OR_RETURN(directory.engine, store::Engine::OpenReadOnly(engine));
    return directory;
  }

  uint64_t wal_bytes = 0;
  for (const store::WalFileReport& file : scan.files) wal_bytes += file.bytes;
  if (scan.recovery == store::WalRecovery::kTornTail) {
    RAFTKV_RETURN_IF_ERROR(CheckBeforeDropping(engine, wal_bytes, options));
    LogEvent(EventKind::kRepair, LogLevel::kWarning,
             "a crash cut off a write in {} at offset {}: {} bytes dropped", scan.torn_file,
             scan.torn_offset, scan.torn_bytes);
  }
  RAFTKV_ASSIGN_OR_RETURN(directory.engine, OpenWithFewLogTables(engine, wal_bytes));
  LogInfo("opened wal_bytes={} scan_seconds={:.3f} open_seconds={:.3f}", wal_bytes, scan_seconds,
          SecondsSince(scan_begin) - scan_seconds);

  const Clock::time_point recovery_begin = Clock::now();
  RAFTKV_ASSIGN_OR_RETURN(directory.recovered, CheckAndRecover(directory.engine.get(), options));
  directory.recovery_seconds = SecondsSince(recovery_begin);
  return directory;
}

Status MigrateIfOld(const std::stop_token& stop, Directory* directory) {
  std::unique_ptr<store::KvStore>& state = directory->recovered.kv_store;
  const store::AppliedRecord applied = state->applied();
  if (applied.layout == store::ValueLayout::kApart) return Status::Ok();
  state.reset();
  Status migrated = store::MigrateToFormat2(directory->engine.get(), applied, stop);
  if (!migrated.ok() && migrated.code() != Code::kCorruption) return migrated;
  RAFTKV_ASSIGN_OR_RETURN(state, store::KvStore::Open(directory->engine.get()));
  // A damaged member can still vote, and is healed as if a read had met the damage.
  (void)state->NoteDamage(migrated);
  return Status::Ok();
}

}  // namespace raftkv::datadir
