#include "tools/support/backup_file.h"

#include <filesystem>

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

}  // namespace raftkv::tools
