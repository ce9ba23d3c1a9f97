#include "store/files/manifest_file_system.h"

#include <filesystem>
#include <map>
#include <mutex>
#include <string>
#include <utility>

namespace raftkv::store {
namespace {

using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;

enum class ManifestState {
  kInForce,
  kBeingReplaced,  // also after that failed before CURRENT was changed
  kFailed,         // nobody knows whether the next start will find the last change
};

bool IsManifest(const std::filesystem::path& file) {
  return file.filename().native().starts_with("MANIFEST-");
}

// Holds the state of each open database. Other directories, such as a checkpoint that failed, must
// stay removable. `file` is the path of any file of the database. Thread-safe.
class OpenDatabases {
 public:
  void Add(const rocksdb::FileLock* file_lock, const std::string& file) {
    std::lock_guard lock(mutex_);
    databases_[DirectoryOf(file)] = {file_lock, ManifestState::kInForce};
  }

  void Remove(const rocksdb::FileLock* file_lock) {
    std::lock_guard lock(mutex_);
    std::erase_if(databases_, [&](const auto& entry) { return entry.second.lock == file_lock; });
  }

  void SetState(const std::string& file, ManifestState state) {
    std::lock_guard lock(mutex_);
    const auto found = databases_.find(DirectoryOf(file));
    if (found != databases_.end()) found->second.state = state;
  }

  ManifestState State(const std::string& file) const {
    std::lock_guard lock(mutex_);
    const auto found = databases_.find(DirectoryOf(file));
    return found != databases_.end() ? found->second.state : ManifestState::kInForce;
  }

 private:
  struct Database {
    const rocksdb::FileLock* lock;
    ManifestState state;
  };

  static std::string DirectoryOf(const std::filesystem::path& file) {
    return file.lexically_normal().parent_path();
  }

  mutable std::mutex mutex_;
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
    if (!status.ok()) databases_->SetState(path_, ManifestState::kFailed);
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
    IOStatus status = FSDirectoryWrapper::FsyncWithDirOptions(options, debug, reason);
    if (!reason.renamed_new_name.ends_with("/CURRENT")) return status;
    databases_->SetState(reason.renamed_new_name,
                         status.ok() ? ManifestState::kInForce : ManifestState::kFailed);
    return status;
  }

 private:
  OpenDatabases* const databases_;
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
    if (databases_.State(path) == ManifestState::kInForce) {
      databases_.SetState(path, ManifestState::kBeingReplaced);
    }
    IOStatus status = FileSystemWrapper::NewWritableFile(path, options, out, debug);
    if (status.ok()) *out = std::make_unique<WatchedManifest>(std::move(*out), path, &databases_);
    return status;
  }

  IOStatus NewDirectory(const std::string& path, const IOOptions& options,
                        std::unique_ptr<rocksdb::FSDirectory>* out,
                        IODebugContext* debug) override {
    IOStatus status = FileSystemWrapper::NewDirectory(path, options, out, debug);
    if (status.ok()) *out = std::make_unique<WatchedDirectory>(std::move(*out), &databases_);
    return status;
  }

  IOStatus DeleteFile(const std::string& path, const IOOptions& options,
                      IODebugContext* debug) override {
    if (MayBeNeeded(path)) return IOStatus::IOError(path, "kept until a new MANIFEST is in force");
    return FileSystemWrapper::DeleteFile(path, options, debug);
  }

 private:
  bool MayBeNeeded(const std::string& path) const {
    const ManifestState state = databases_.State(path);
    if (IsManifest(path)) return state != ManifestState::kInForce;
    return state == ManifestState::kFailed && (path.ends_with(".sst") || path.ends_with(".blob"));
  }

  OpenDatabases databases_;
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> NewManifestFileSystem(
    std::shared_ptr<rocksdb::FileSystem> base) {
  return std::make_shared<ManifestFileSystem>(std::move(base));
}

}  // namespace raftkv::store
