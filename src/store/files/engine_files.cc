#include "store/files/engine_files.h"

#include <algorithm>
#include <filesystem>
#include <memory>
#include <string_view>

#include <rocksdb/file_system.h>

#include "common/formats/integer.h"
#include "common/mutation.h"
#include "store/files/rocksdb_status.h"

namespace raftkv::store {
namespace {

rocksdb::FileSystem& FileSystemOf(rocksdb::Env* env) {
  return *(env != nullptr ? env : rocksdb::Env::Default())->GetFileSystem();
}

rocksdb::FileOptions PlainWrites() {
  rocksdb::FileOptions options;
  options.use_mmap_writes = false;
  return options;
}

// Closes the file even if the sync fails.
rocksdb::IOStatus SyncAndClose(rocksdb::FSWritableFile* file) {
  const rocksdb::IOStatus synced = file->Fsync(rocksdb::IOOptions(), nullptr);
  const rocksdb::IOStatus closed = file->Close(rocksdb::IOOptions(), nullptr);
  return synced.ok() ? closed : synced;
}

Status SyncFile(const std::string& path, rocksdb::FileSystem* fs) {
  std::unique_ptr<rocksdb::FSWritableFile> file;
  const rocksdb::IOStatus status = fs->ReopenWritableFile(path, PlainWrites(), &file, nullptr);
  if (!status.ok()) return FromRocksDb(status, "cannot open " + path + " to sync it");
  return FromRocksDb(SyncAndClose(file.get()), "cannot sync " + path);
}

// Without "." and "..".
StatusOr<std::vector<std::string>> List(const std::string& path, rocksdb::FileSystem* fs) {
  std::vector<std::string> names;
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(fs->GetChildren(path, rocksdb::IOOptions(), &names, nullptr),
                                     "cannot list " + path));
  std::erase_if(names, [](const std::string& name) { return name == "." || name == ".."; });
  return names;
}

StatusOr<bool> IsDirectory(const std::string& path, rocksdb::FileSystem* fs) {
  bool is_directory = false;
  RAFTKV_RETURN_IF_ERROR(
      FromRocksDb(fs->IsDirectory(path, rocksdb::IOOptions(), &is_directory, nullptr),
                  "cannot tell what " + path + " is"));
  return is_directory;
}

Status RemoveEntry(const std::string& path, rocksdb::FileSystem* fs) {
  RAFTKV_ASSIGN_OR_RETURN(const bool is_directory, IsDirectory(path, fs));
  if (!is_directory)
    return FromRocksDb(fs->DeleteFile(path, rocksdb::IOOptions(), nullptr),
                       "cannot remove " + path);
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<std::string> names, List(path, fs));
  const std::string prefix = path + "/";
  for (const std::string& name : names) RAFTKV_RETURN_IF_ERROR(RemoveEntry(prefix + name, fs));
  return FromRocksDb(fs->DeleteDir(path, rocksdb::IOOptions(), nullptr), "cannot remove " + path);
}

}  // namespace

Status SyncDirectory(const std::string& path, rocksdb::Env* env) {
  if (Mutated(Mutation::kNoDirectorySync)) return Status::Ok();
  std::unique_ptr<rocksdb::FSDirectory> directory;
  rocksdb::IOStatus status =
      FileSystemOf(env).NewDirectory(path, rocksdb::IOOptions(), &directory, nullptr);
  if (!status.ok()) return FromRocksDb(status, "cannot open " + path + " to sync it");
  return FromRocksDb(directory->Fsync(rocksdb::IOOptions(), nullptr), "cannot sync " + path);
}

Status SyncTree(const std::string& path, rocksdb::Env* env) {
  rocksdb::FileSystem& fs = FileSystemOf(env);
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<std::string> names, List(path, &fs));
  for (const std::string& name : names) {
    const std::string entry = path + "/" + name;
    RAFTKV_ASSIGN_OR_RETURN(const bool is_directory, IsDirectory(entry, &fs));
    RAFTKV_RETURN_IF_ERROR(is_directory ? SyncTree(entry, env) : SyncFile(entry, &fs));
  }
  return SyncDirectory(path, env);
}

Status RemoveTree(const std::string& path, rocksdb::Env* env) {
  rocksdb::FileSystem& fs = FileSystemOf(env);
  const rocksdb::IOStatus exists = fs.FileExists(path, rocksdb::IOOptions(), nullptr);
  return exists.IsNotFound() ? Status::Ok() : RemoveEntry(path, &fs);
}

Status EmptyFile(const std::string& path, rocksdb::Env* env) {
  rocksdb::FileSystem& fs = FileSystemOf(env);
  const rocksdb::IOStatus exists = fs.FileExists(path, rocksdb::IOOptions(), nullptr);
  if (exists.IsNotFound()) return Status::Ok();
  // Opening it anew is how RocksDB's file systems cut a file; the POSIX one has no Truncate.
  std::unique_ptr<rocksdb::FSWritableFile> file;
  const rocksdb::IOStatus status = fs.NewWritableFile(path, PlainWrites(), &file, nullptr);
  if (!status.ok()) return FromRocksDb(status, "cannot empty " + path);
  return FromRocksDb(SyncAndClose(file.get()), "cannot sync " + path);
}

Status MakeDirectories(const std::string& path) {
  namespace fs = std::filesystem;
  std::error_code error;
  std::vector<fs::path> missing;
  fs::path at = fs::absolute(path, error);
  for (; !error && !fs::exists(at, error); at = at.parent_path()) missing.push_back(at);
  if (!error) fs::create_directories(path, error);
  if (error) return {Code::kIoError, "can't make the directory " + path + ": " + error.message()};
  // A new directory is there after a power failure only if the one that holds it was synced.
  for (const fs::path& made : missing) RAFTKV_RETURN_IF_ERROR(SyncDirectory(made.parent_path()));
  return Status::Ok();
}

Status ReplaceFile(const std::string& path, std::string_view bytes, rocksdb::Env* env) {
  rocksdb::FileSystem& fs = FileSystemOf(env);
  const std::string beside = path + ".new";
  std::unique_ptr<rocksdb::FSWritableFile> file;
  rocksdb::IOStatus status = fs.NewWritableFile(beside, PlainWrites(), &file, nullptr);
  if (!status.ok()) return FromRocksDb(status, "cannot make " + beside);
  status = file->Append(rocksdb::Slice(bytes.data(), bytes.size()), rocksdb::IOOptions(), nullptr);
  if (status.ok()) status = SyncAndClose(file.get());
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(status, "cannot write " + beside));
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(fs.RenameFile(beside, path, rocksdb::IOOptions(), nullptr),
                                     "cannot rename " + beside));
  return SyncDirectory(std::filesystem::path(path).parent_path(), env);
}

Status RenameNew(const std::string& from, const std::string& to, rocksdb::Env* env) {
  rocksdb::FileSystem& fs = FileSystemOf(env);
  // A rename would replace an empty directory without a word.
  const rocksdb::IOStatus exists = fs.FileExists(to, rocksdb::IOOptions(), nullptr);
  if (exists.ok()) return Status(Code::kAlreadyExists, to + " exists");
  if (!exists.IsNotFound()) return FromRocksDb(exists, "cannot tell whether there is " + to);
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(fs.RenameFile(from, to, rocksdb::IOOptions(), nullptr),
                                     "cannot rename " + from + " to " + to));
  const std::filesystem::path parent = std::filesystem::path(to).parent_path();
  return SyncDirectory(parent.empty() ? "." : parent.string(), env);
}

uint64_t FileNumber(std::string_view name, std::string_view suffix) {
  if (!name.ends_with(suffix)) return 0;
  name.remove_suffix(suffix.size());
  return ParseInteger<uint64_t>(name).value_or(0);
}

uint64_t WalNumber(const std::string& name) { return FileNumber(name, ".log"); }

StatusOr<std::vector<WalFile>> WalFiles(const std::string& db_path, rocksdb::Env* env) {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<std::string> names, List(db_path, &FileSystemOf(env)));
  std::vector<WalFile> files;
  for (const std::string& name : names) {
    const uint64_t number = WalNumber(name);
    if (number != 0) files.push_back({number, db_path + "/" + name});
  }
  std::sort(files.begin(), files.end(),
            [](const WalFile& a, const WalFile& b) { return a.number < b.number; });
  return files;
}

}  // namespace raftkv::store
