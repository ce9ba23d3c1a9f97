#include "datadir/open.h"

#include <chrono>
#include <cstdint>

#include "common/events/events.h"
#include "common/log.h"
#include "store/files/manifest_check.h"

namespace raftkv::datadir {
namespace {

using Clock = std::chrono::steady_clock;

double SecondsSince(Clock::time_point begin) {
  return std::chrono::duration<double>(Clock::now() - begin).count();
}

StatusOr<Recovered> CheckAndRecover(store::Engine* engine, const OpenOptions& options) {
  return Recover(engine, {options.path, options.engine.env, options.stop});
}

// Opening the database for writing drops a write that a crash cut off, for good. So first look, in
// memory, for anything that makes a start refuse: whoever examines the directory then finds it as it
// was. This reads the WAL twice, but few crashes cut off a write.
Status CheckBeforeDropping(const store::EngineOptions& engine_options, const OpenOptions& options) {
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

  if (scan.recovery == store::WalRecovery::kTornTail) {
    RAFTKV_RETURN_IF_ERROR(CheckBeforeDropping(engine, options));
    LogEvent(EventKind::kRepair, LogLevel::kWarning,
             "a crash cut off a write in {} at offset {}: {} bytes dropped", scan.torn_file,
             scan.torn_offset, scan.torn_bytes);
  }
  RAFTKV_ASSIGN_OR_RETURN(directory.engine, store::Engine::Open(engine));
  uint64_t wal_bytes = 0;
  for (const store::WalFileReport& file : scan.files) wal_bytes += file.bytes;
  LogInfo("opened wal_bytes={} scan_seconds={:.3f} open_seconds={:.3f}", wal_bytes, scan_seconds,
          SecondsSince(scan_begin) - scan_seconds);

  const Clock::time_point recovery_begin = Clock::now();
  RAFTKV_ASSIGN_OR_RETURN(directory.recovered, CheckAndRecover(directory.engine.get(), options));
  directory.recovery_seconds = SecondsSince(recovery_begin);
  return directory;
}

}  // namespace raftkv::datadir
