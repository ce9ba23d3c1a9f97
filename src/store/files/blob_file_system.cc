#include "store/files/blob_file_system.h"

#include <map>
#include <mutex>
#include <shared_mutex>
#include <string>
#include <utility>

namespace raftkv::store {
namespace {

class ClosableFile;

// Lists the blob files that are open, by path.
struct OpenBlobFiles {
  std::mutex mutex;
  std::multimap<std::string, ClosableFile*> files;
};

// A file that can be closed while RocksDB still holds it. RocksDB deletes only files that no reader
// needs, so nothing is expected to read it afterwards.
class ClosableFile : public rocksdb::FSRandomAccessFile {
 public:
  ClosableFile(const std::string& path, std::unique_ptr<rocksdb::FSRandomAccessFile> file,
               std::shared_ptr<OpenBlobFiles> list)
      : file_(std::move(file)), list_(std::move(list)) {
    const std::lock_guard lock(list_->mutex);
    entry_ = list_->files.emplace(path, this);
  }
  ~ClosableFile() override {
    const std::lock_guard lock(list_->mutex);
    list_->files.erase(entry_);
  }

  rocksdb::IOStatus Read(uint64_t offset, size_t bytes, const rocksdb::IOOptions& options,
                         rocksdb::Slice* result, char* scratch,
                         rocksdb::IODebugContext* debug) const override {
    const std::shared_lock lock(mutex_);
    if (!file_) return rocksdb::IOStatus::IOError(entry_->first, "the file was deleted");
    return file_->Read(offset, bytes, options, result, scratch, debug);
  }

  void Close() {
    const std::lock_guard lock(mutex_);
    file_.reset();
  }

 private:
  mutable std::shared_mutex mutex_;  // guards file_
  std::unique_ptr<rocksdb::FSRandomAccessFile> file_;
  const std::shared_ptr<OpenBlobFiles> list_;
  std::multimap<std::string, ClosableFile*>::iterator entry_;
};

class BlobFileSystem : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;
  const char* Name() const override { return "raftkv.BlobFileSystem"; }

  rocksdb::IOStatus NewRandomAccessFile(const std::string& path,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* out,
                                        rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = FileSystemWrapper::NewRandomAccessFile(path, options, out, debug);
    if (status.ok() && path.ends_with(".blob")) {
      *out = std::make_unique<ClosableFile>(path, std::move(*out), open_);
    }
    return status;
  }

  rocksdb::IOStatus DeleteFile(const std::string& path, const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* debug) override {
    // Close first. The slow part, freeing the blocks, then happens outside the lock.
    {
      const std::lock_guard lock(open_->mutex);
      const auto [first, end] = open_->files.equal_range(path);
      for (auto entry = first; entry != end; ++entry) entry->second->Close();
    }
    return FileSystemWrapper::DeleteFile(path, options, debug);
  }

 private:
  const std::shared_ptr<OpenBlobFiles> open_ = std::make_shared<OpenBlobFiles>();
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> NewBlobFileSystem(std::shared_ptr<rocksdb::FileSystem> base) {
  return std::make_shared<BlobFileSystem>(std::move(base));
}

}  // namespace raftkv::store
