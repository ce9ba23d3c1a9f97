#include "store/files/wal_scanner.h"

#include <utility>

#include "common/errors/remedies.h"
#include "store/files/engine_files.h"
#include "store/files/manifest_check.h"
#include "store/files/wal_file_scan.h"
#include "store/files/wal_file_system.h"
#include "store/files/wal_format.h"

namespace raftkv::store {
namespace {

std::string RefusalOfWal() {
  return std::string("Writes that were acknowledged may be lost, so this node does not start; ") +
         kDamageRemedy;
}

std::string Where(const std::string& db_path, const WalFileScan& scan) {
  return "the WAL file " + db_path + "/" + scan.report.name + " is damaged at offset " +
         std::to_string(scan.damage_offset) + " (" + scan.damage + ")";
}

// Whether a file may follow one that ends in a cut-off write. RocksDB starts a new file before the
// old one's last write is synced, and while it recovers; nothing is put into it before the old
// one's end is settled (Engine::RetireWal, LogWriter), but for one batch without updates, which may
// itself be cut off.
bool IsUnused(const WalFileScan& scan) {
  if (scan.report.writes > 0 || scan.intact_offset) return false;
  return scan.damage.empty() || scan.zero_tail ||
         scan.data_end <= scan.report.valid_bytes + kWalChunkHeaderBytes + kBatchHeaderBytes;
}

// The verdict on the file at `at`, the oldest with damage.
StatusOr<WalScan> JudgeDamage(const std::string& db_path, const std::vector<WalFileScan>& scans,
                              size_t at, WalScan result) {
  const WalFileScan& damaged = scans[at];
  if (damaged.intact_offset) {
    return Status(Code::kCorruption,
                  Where(db_path, damaged) + ", and intact records follow, the first at offset " +
                      std::to_string(*damaged.intact_offset) + ". " + RefusalOfWal());
  }
  for (size_t i = at + 1; i < scans.size(); ++i) {
    if (IsUnused(scans[i])) continue;
    return Status(Code::kCorruption, Where(db_path, damaged) +
                                         ", and it is not the newest: " + scans[i].report.name +
                                         " was written after it. " + RefusalOfWal());
  }
  result.recovery = WalRecovery::kTornTail;
  result.torn_file = damaged.report.name;
  result.torn_offset = damaged.report.valid_bytes;
  result.torn_bytes = damaged.report.bytes - damaged.report.valid_bytes;
  return result;
}

}  // namespace

StatusOr<WalScan> ScanWalFiles(const std::string& db_path, rocksdb::Env* env,
                               const std::stop_token& stop) {
  if (env == nullptr) env = DefaultEnv();
  bool is_directory = false;
  if (!env->IsDirectory(db_path, &is_directory).ok() || !is_directory) {
    return Status(Code::kNotFound, "there is no database directory " + db_path);
  }
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<WalFile> files, WalFiles(db_path, env));
  std::vector<WalFileScan> scans;
  WalScan result;
  for (const WalFile& file : files) {
    RAFTKV_ASSIGN_OR_RETURN(WalFileScan scan,
                            ScanWalFile(file.path, file.number, nullptr, env, stop));
    result.files.push_back(scan.report);
    scans.push_back(std::move(scan));
  }
  for (size_t i = 0; i < scans.size(); ++i) {
    if (!scans[i].damage.empty()) return JudgeDamage(db_path, scans, i, std::move(result));
  }
  // A start must be as careful before it drops the end of the MANIFEST as with that of the WAL.
  const std::optional<ManifestFile> manifest = ReadManifest(db_path, env);
  if (const auto torn = manifest ? FindTornAppend(*manifest, env) : std::nullopt) {
    result.recovery = WalRecovery::kTornTail;
    result.torn_file = manifest->name;
    result.torn_offset = *torn;
    result.torn_bytes = manifest->bytes.size() - *torn;
  }
  return result;
}

}  // namespace raftkv::store
