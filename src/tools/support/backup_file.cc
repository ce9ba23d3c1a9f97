#include "tools/support/backup_file.h"

#include <filesystem>

#include "common/machine/memory_plan.h"
#include "store/engine/state_size.h"
#include "tools/support/progress.h"

namespace raftkv::tools {
namespace {

StatusOr<store::SnapshotFileInfo> ReadWithProgress(const std::string& path,
                                                   store::SnapshotSink* sink) {
  std::error_code error;
  const uint64_t size = std::filesystem::file_size(path, error);
  if (error) return Status(Code::kIoError, "opening " + path + ": " + error.message());
  Progress progress("reading the backup", Progress::kBytes, size);
  return store::ReadSnapshotFile(path, sink, [&progress](size_t bytes) { progress.Add(bytes); });
}

}  // namespace

StatusOr<store::SnapshotFileInfo> CheckBackupFile(const std::string& path) {
  return ReadWithProgress(path, nullptr);
}

StatusOr<store::SnapshotFileInfo> RestoreBackupFile(const std::string& path,
                                                    const store::SnapshotHeader& header,
                                                    const store::RestoreOptions& options) {
  const Progress progress("making the database");
  store::SnapshotFileInfo info;
  const auto fill = [&](store::SnapshotSink* sink) -> Status {
    RAFTKV_ASSIGN_OR_RETURN(info, ReadWithProgress(path, sink));
    if (info.header.id == header.id) return Status::Ok();
    return {Code::kIoError, path + " was replaced while it was read; try again"};
  };
  RAFTKV_RETURN_IF_ERROR(store::RestoreChunks(header.applied, options, fill));
  return info;
}

std::string NoteOnLongKeys(const store::EngineOptions& database) {
  constexpr uint64_t kSmallLimitBytes = 64 << 20;
  const auto engine = store::Engine::OpenReadOnly(database);
  if (!engine.ok()) return "";  // the node says why
  const uint64_t needed = LimitForLongKeys(store::MeasureState(engine->get()).long_key_weight);
  if (needed <= kSmallLimitBytes) return "";
  return "note: the data has so many versions of keys of 8 KiB or more that each member needs a "
         "memory limit of at least " +
         std::to_string((needed >> 20) + 1) + " MiB; with less, it may be killed\n";
}

}  // namespace raftkv::tools
