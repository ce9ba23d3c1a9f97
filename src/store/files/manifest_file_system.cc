#include "store/files/manifest_file_system.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <mutex>
#include <string>
#include <utility>

#include "store/files/manifest_check.h"

namespace raftkv::store {
namespace {

using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;

std::string NameOf(const std::filesystem::path& file) { return file.filename(); }
bool IsManifest(const std::string& file) { return NameOf(file).starts_with("MANIFEST-"); }
bool IsCurrent(const std::string& file) { return NameOf(file) == "CURRENT"; }

// Holds the state of each open database. Other directories, such as a checkpoint that failed, must
// stay removable. `file` is the path of any file of the database. Thread-safe.
class OpenDatabases {
 public:
  void Add(const rocksdb::FileLock* file_lock, const std::string& file) {
    std::lock_guard lock(mutex_);
    databases_[DirectoryOf(file)].lock = file_lock;
  }

  void Remove(const rocksdb::FileLock* file_lock) {
    std::lock_guard lock(mutex_);
    std::erase_if(databases_, [&](const auto& entry) { return entry.second.lock == file_lock; });
  }

  void OnManifestCreated(const std::string& file) {
    std::lock_guard lock(mutex_);
    if (Database* database = Find(file)) database->newest_manifest = NameOf(file);
  }

  void OnManifestInForce(const std::string& file) {
    std::lock_guard lock(mutex_);
    if (Database* database = Find(file)) {
      database->manifest_in_force = database->newest_manifest;
      database->has_failed = false;
    }
  }

  void OnFailure(const std::string& file) {
    std::lock_guard lock(mutex_);
    if (Database* database = Find(file)) database->has_failed = true;
  }

  bool MayNeed(const std::string& file) {
    std::lock_guard lock(mutex_);
    const Database* database = Find(file);
    if (database == nullptr) return false;
    if (!IsManifest(file)) {
      return database->has_failed && (file.ends_with(".sst") || file.ends_with(".blob"));
    }
    return database->has_failed || database->manifest_in_force.empty() ||
           database->manifest_in_force == NameOf(file);
  }

 private:
  struct Database {
    const rocksdb::FileLock* lock = nullptr;
    std::string newest_manifest;
    std::string manifest_in_force;  // unknown until opening the database has written a new one
    bool has_failed = false;        // the next start may or may not find the last change
  };

  Database* Find(const std::string& file) {
    const auto found = databases_.find(DirectoryOf(file));
    return found != databases_.end() ? &found->second : nullptr;
  }

  static std::string DirectoryOf(const std::filesystem::path& file) {
    return file.lexically_normal().parent_path();
  }

  std::mutex mutex_;
  std::map<std::string, Database> databases_;  // by directory
};

class WatchedManifest : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  WatchedManifest(std::unique_ptr<rocksdb::FSWritableFile> file, std::string path,
                  OpenDatabases* databases)
      : FSWritableFileOwnerWrapper(std::move(file)),
        path_(std::move(path)),
        databases_(databases) {}

  IOStatus Append(const rocksdb::Slice& data, const IOOptions& options,
                  IODebugContext* debug) override {
    return Record(target()->Append(data, options, debug));
  }
  IOStatus Append(const rocksdb::Slice& data, const IOOptions& options,
                  const rocksdb::DataVerificationInfo& info, IODebugContext* debug) override {
    return Record(target()->Append(data, options, info, debug));
  }
  IOStatus RangeSync(uint64_t offset, uint64_t bytes, const IOOptions& options,
                     IODebugContext* debug) override {
    return Record(target()->RangeSync(offset, bytes, options, debug));
  }
  IOStatus Sync(const IOOptions& options, IODebugContext* debug) override {
    return Record(target()->Sync(options, debug));
  }
  IOStatus Fsync(const IOOptions& options, IODebugContext* debug) override {
    return Record(target()->Fsync(options, debug));
  }

 private:
  IOStatus Record(IOStatus status) {
    if (!status.ok()) databases_->OnFailure(path_);
    return status;
  }

  const std::string path_;
  OpenDatabases* const databases_;
};

// A new MANIFEST is in force once the directory was synced after CURRENT was replaced.
class WatchedDirectory : public rocksdb::FSDirectoryWrapper {
 public:
  WatchedDirectory(std::unique_ptr<rocksdb::FSDirectory> directory, OpenDatabases* databases)
      : FSDirectoryWrapper(std::move(directory)), databases_(databases) {}

  IOStatus FsyncWithDirOptions(const IOOptions& options, IODebugContext* debug,
                               const rocksdb::DirFsyncOptions& reason) override {
    // On btrfs, RocksDB skips this after a new table, whose own sync has saved its name. But the MANIFEST
    // is about to name the new WAL file too, which nothing has synced yet.
    const bool may_be_skipped = reason.reason == rocksdb::DirFsyncOptions::kNewFileSynced;
    IOStatus status = FSDirectoryWrapper::FsyncWithDirOptions(
        options, debug, may_be_skipped ? rocksdb::DirFsyncOptions() : reason);
    if (!IsCurrent(reason.renamed_new_name)) return status;
    if (status.ok()) {
      databases_->OnManifestInForce(reason.renamed_new_name);
    } else {
      databases_->OnFailure(reason.renamed_new_name);
    }
    return status;
  }

 private:
  OpenDatabases* const databases_;
};

// Reads a file as if it ended after `bytes`.
class ShortenedFile : public rocksdb::FSSequentialFileOwnerWrapper {
 public:
  ShortenedFile(std::unique_ptr<rocksdb::FSSequentialFile> file, uint64_t bytes)
      : FSSequentialFileOwnerWrapper(std::move(file)), left_(bytes) {}

  IOStatus Read(size_t n, const IOOptions& options, rocksdb::Slice* result, char* scratch,
                IODebugContext* debug) override {
    IOStatus status = target()->Read(std::min<uint64_t>(n, left_), options, result, scratch, debug);
    if (status.ok()) left_ -= result->size();
    return status;
  }
  IOStatus Skip(uint64_t n) override {
    left_ -= std::min(n, left_);
    return target()->Skip(n);
  }

 private:
  uint64_t left_;
};

class ManifestFileSystem : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;
  const char* Name() const override { return "raftkv.ManifestFileSystem"; }

  IOStatus LockFile(const std::string& path, const IOOptions& options, rocksdb::FileLock** lock,
                    IODebugContext* debug) override {
    IOStatus status = FileSystemWrapper::LockFile(path, options, lock, debug);
    if (status.ok()) databases_.Add(*lock, path);
    return status;
  }

  IOStatus UnlockFile(rocksdb::FileLock* lock, const IOOptions& options,
                      IODebugContext* debug) override {
    databases_.Remove(lock);
    return FileSystemWrapper::UnlockFile(lock, options, debug);
  }

  IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                           std::unique_ptr<rocksdb::FSWritableFile>* out,
                           IODebugContext* debug) override {
    if (!IsManifest(path)) return FileSystemWrapper::NewWritableFile(path, options, out, debug);
    databases_.OnManifestCreated(path);
    IOStatus status = FileSystemWrapper::NewWritableFile(path, options, out, debug);
    if (status.ok()) *out = std::make_unique<WatchedManifest>(std::move(*out), path, &databases_);
    return status;
  }

  IOStatus NewSequentialFile(const std::string& path, const rocksdb::FileOptions& options,
                             std::unique_ptr<rocksdb::FSSequentialFile>* out,
                             IODebugContext* debug) override {
    IOStatus status = FileSystemWrapper::NewSequentialFile(path, options, out, debug);
    if (!status.ok() || !IsManifest(path)) return status;
    const auto manifest = ReadManifest(std::filesystem::path(path).parent_path(), base_env_.get());
    if (!manifest || manifest->name != NameOf(path)) return status;
    if (const auto torn = FindTornAppend(*manifest, base_env_.get())) {
      *out = std::make_unique<ShortenedFile>(std::move(*out), *torn);
    }
    return status;
  }

  IOStatus NewDirectory(const std::string& path, const IOOptions& options,
                        std::unique_ptr<rocksdb::FSDirectory>* out,
                        IODebugContext* debug) override {
    IOStatus status = FileSystemWrapper::NewDirectory(path, options, out, debug);
    if (status.ok()) *out = std::make_unique<WatchedDirectory>(std::move(*out), &databases_);
    return status;
  }

  // On a network file system, a rename that failed may still have taken effect.
  IOStatus RenameFile(const std::string& from, const std::string& to, const IOOptions& options,
                      IODebugContext* debug) override {
    // Otherwise a power cut could keep the new CURRENT, and lose the name of its MANIFEST.
    IOStatus status = IsCurrent(to) ? SyncDirectoryOf(to, options, debug) : IOStatus::OK();
    if (status.ok()) status = FileSystemWrapper::RenameFile(from, to, options, debug);
    if (!status.ok() && IsCurrent(to)) databases_.OnFailure(to);
    return status;
  }

  IOStatus DeleteFile(const std::string& path, const IOOptions& options,
                      IODebugContext* debug) override {
    if (databases_.MayNeed(path)) return IOStatus::IOError(path, "the next start may need it");
    return FileSystemWrapper::DeleteFile(path, options, debug);
  }

 private:
  IOStatus SyncDirectoryOf(const std::filesystem::path& file, const IOOptions& options,
                           IODebugContext* debug) {
    std::unique_ptr<rocksdb::FSDirectory> directory;
    const IOStatus opened = target()->NewDirectory(file.parent_path(), options, &directory, debug);
    return opened.ok() ? directory->Fsync(options, debug) : opened;
  }

  const std::unique_ptr<rocksdb::Env> base_env_ = rocksdb::NewCompositeEnv(target_);
  OpenDatabases databases_;
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> NewManifestFileSystem(
    std::shared_ptr<rocksdb::FileSystem> base) {
  return std::make_shared<ManifestFileSystem>(std::move(base));
}

}  // namespace raftkv::store
