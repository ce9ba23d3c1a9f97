#include "etcd/data_directory.h"

#include <algorithm>
#include <filesystem>
#include <utility>

#include <fmt/core.h>

#include "store/snapshot/sha256.h"

namespace raftkv::etcd {
namespace {

std::string SnapDirectory(const std::string& path) { return path + "/member/snap"; }

// A member that was stopped while it took over a database from the leader still has the old one.
Status UseReceivedDatabase(const std::string& path, DataDirectory* directory, Progress* progress) {
  const Index wanted = directory->log.snapshot.index;
  const std::string received =
      fmt::format("{}/{:016x}.snap.db", SnapDirectory(path), wanted.value());
  std::error_code error;
  if (!std::filesystem::exists(received, error)) return Status::Ok();
  RAFTKV_ASSIGN_OR_RETURN(directory->database,
                          OpenDatabase(received, DigestRule::kDataDirectory, progress));
  return Status::Ok();
}

Status CheckTailIsWhole(const std::string& path, const DataDirectory& directory) {
  const Index applied = directory.database->facts().applied_index;
  const std::span<const pb::Entry> tail = directory.Tail();
  if (applied >= directory.log.last.index || tail.size() == directory.log.last.index - applied) {
    return Status::Ok();
  }
  return {Code::kCorruption,
          fmt::format("etcd's database in {} ends with entry {}, but its log does not have all "
                      "entries from there to {}",
                      path, applied.value(), directory.log.last.index.value())};
}

}  // namespace

bool HasEtcdFiles(const std::string& path) {
  std::error_code error;
  return std::filesystem::is_directory(path + "/member/snap", error) ||
         std::filesystem::is_directory(path + "/member/wal", error);
}

// The meta pages have the number of the last transaction.
StatusOr<FilesMark> MarkOfFiles(const std::string& path) {
  constexpr uint64_t kBytesWithMetaPages = 128 << 10;
  RAFTKV_ASSIGN_OR_RETURN(const auto file, InputFile::Open(SnapDirectory(path) + "/db"));
  std::string start;
  RAFTKV_RETURN_IF_ERROR(file->Read(0, std::min(file->size(), kBytesWithMetaPages), &start));
  return FilesMark{store::Sha256().Digest(start), file->modified_s()};
}

std::span<const pb::Entry> DataDirectory::Tail() const {
  const uint64_t applied = database->facts().applied_index.value();
  return {std::ranges::upper_bound(log.entries, applied, {}, &pb::Entry::index), log.entries.end()};
}

StatusOr<DataDirectory> OpenDataDirectory(const std::string& path, const std::string& wal_directory,
                                          Progress* progress) {
  const std::string database_path = SnapDirectory(path) + "/db";
  DataDirectory directory;
  RAFTKV_ASSIGN_OR_RETURN(directory.lock, InputFile::Open(database_path));
  if (!directory.lock->LockAgainstWriter()) {
    return Status(Code::kFailedPrecondition, "etcd is running on " + path + "; stop it first");
  }
  RAFTKV_ASSIGN_OR_RETURN(directory.database,
                          OpenDatabase(database_path, DigestRule::kDataDirectory, progress));
  const Index applied = directory.database->facts().applied_index;
  StatusOr<Log> log =
      ReadLog(wal_directory.empty() ? path + "/member/wal" : wal_directory, applied, progress);
  if (log.status().code() == Code::kNotFound) {
    return Status(Code::kFailedPrecondition,
                  log.status().message() +
                      ", and its database alone may lack acknowledged writes; if etcd ran with "
                      "--wal-dir, give that flag");
  }
  RAFTKV_ASSIGN_OR_RETURN(directory.log, std::move(log));
  if (directory.log.snapshot.index > applied) {
    RAFTKV_RETURN_IF_ERROR(UseReceivedDatabase(path, &directory, progress));
  }
  RAFTKV_RETURN_IF_ERROR(CheckTailIsWhole(path, directory));
  RAFTKV_ASSIGN_OR_RETURN(directory.members,
                          ReadMembers(SnapDirectory(path), *directory.database, directory.log));
  return directory;
}

}  // namespace raftkv::etcd
