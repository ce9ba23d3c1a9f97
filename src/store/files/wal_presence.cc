#include "store/files/wal_presence.h"

#include <algorithm>
#include <cstdint>
#include <optional>

#include "common/errors/remedies.h"
#include "store/files/engine_files.h"
#include "store/files/manifest_edit.h"

namespace raftkv::store {

Status CheckNewestWalIsThere(const std::string& db_path) {
  const std::optional<ManifestFile> manifest = ReadManifest(db_path);
  if (!manifest) return Status::Ok();
  uint64_t highest = 0;
  WalkEdits(*manifest, [&](const ManifestEdit& edit) { highest = std::max(highest, edit.wal); });
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<WalFile> files, WalFiles(db_path));
  if (!files.empty() && files.back().number >= highest) return Status::Ok();
  return Status(Code::kCorruption,
                "a WAL file is missing in " + db_path + ": " + manifest->name +
                    " speaks of number " + std::to_string(highest) + ", but the newest there is " +
                    (files.empty() ? "none" : std::to_string(files.back().number)) +
                    ". Writes that were acknowledged may be lost with it, and a start would not "
                    "notice: " +
                    kDamageRemedy);
}

}  // namespace raftkv::store
