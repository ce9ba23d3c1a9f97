#include "store/files/reserve_file_system.h"

#include <sys/statvfs.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <string>
#include <string_view>
#include <utility>

#include "common/files/spare_inodes.h"

namespace raftkv::store {
namespace {

thread_local uint64_t reserve_of_thread = 0;
thread_local bool merge_of_thread_is_automatic = false;
thread_local const std::atomic<bool>* canceled_of_thread = nullptr;
thread_local bool thread_has_made_file = false;  // since the reserve was set

class ReservingFile : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  ReservingFile(std::unique_ptr<rocksdb::FSWritableFile> file, rocksdb::FileSystem* system,
                const std::string& path)
      : FSWritableFileOwnerWrapper(std::move(file)),
        system_(system),
        directory_(std::filesystem::path(path).parent_path()) {}

  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           rocksdb::IODebugContext* debug) override {
    // A merge of the log that drops all entries still writes an empty table. RocksDB 7.8 fails an
    // assertion if that can't be finished. Later tables get no exception, as there can be many.
    constexpr size_t kEmptyTableBytesMax = 4096;
    bytes_ += data.size();
    const bool is_canceled = canceled_ != nullptr && *canceled_;
    const bool may_be_empty = is_first_ && bytes_ <= kEmptyTableBytesMax;
    if (!may_be_empty && (is_canceled || !Fits(data.size()))) {
      return rocksdb::status_to_io_status(
          is_automatic_ ? rocksdb::Status::CompactionTooLarge()
                        : rocksdb::Status::Incomplete(rocksdb::Status::kManualCompactionPaused));
    }
    return FSWritableFileOwnerWrapper::Append(data, options, debug);
  }

  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           const rocksdb::DataVerificationInfo& /*unused*/,
                           rocksdb::IODebugContext* debug) override {
    return Append(data, options, debug);
  }

 private:
  // RocksDB appends up to 256 KiB at once, so asking each time costs little.
  bool Fits(size_t bytes) const {
    uint64_t free_bytes = 0;
    return !system_->GetFreeSpace(directory_, {}, &free_bytes, nullptr).ok() ||
           (free_bytes >= bytes && free_bytes - bytes >= reserve_bytes_);
  }

  rocksdb::FileSystem* const system_;
  const std::string directory_;
  const uint64_t reserve_bytes_ = reserve_of_thread;
  const bool is_automatic_ = merge_of_thread_is_automatic;
  const std::atomic<bool>* const canceled_ = canceled_of_thread;
  const bool is_first_ = !std::exchange(thread_has_made_file, true);
  size_t bytes_ = 0;
};

class SystemFileSystem : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;
  const char* Name() const override { return "raftkv.SystemFileSystem"; }

  // Another program may have taken the last inode since they were counted.
  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* out,
                                    rocksdb::IODebugContext* debug) override {
    while (true) {
      rocksdb::IOStatus status = FileSystemWrapper::NewWritableFile(path, options, out, debug);
      if (!status.IsNoSpace() || !ReleaseSpareInode()) return status;
    }
  }

  rocksdb::IOStatus GetFreeSpace(const std::string& path, const rocksdb::IOOptions& /*options*/,
                                 uint64_t* bytes, rocksdb::IODebugContext* /*debug*/) override {
    struct statvfs info{};
    if (statvfs(path.c_str(), &info) != 0)
      return rocksdb::IOStatus::IOError(path, std::strerror(errno));
    *bytes = uint64_t{info.f_bavail} * info.f_frsize;
    return rocksdb::IOStatus::OK();
  }
};

class ReserveFileSystem : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;
  const char* Name() const override { return "raftkv.ReserveFileSystem"; }

  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* out,
                                    rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = FileSystemWrapper::NewWritableFile(path, options, out, debug);
    if (status.ok() && reserve_of_thread != 0) {
      *out = std::make_unique<ReservingFile>(std::move(*out), target(), path);
    }
    return status;
  }
};

}  // namespace

void SetReserveOfThread(uint64_t bytes, const std::atomic<bool>* canceled, bool is_automatic) {
  merge_of_thread_is_automatic = is_automatic;
  reserve_of_thread = bytes;
  canceled_of_thread = canceled;
  thread_has_made_file = false;
}

std::shared_ptr<rocksdb::FileSystem> NewSystemFileSystem() {
  return std::make_shared<SystemFileSystem>(rocksdb::FileSystem::Default());
}

std::shared_ptr<rocksdb::FileSystem> NewReserveFileSystem(
    std::shared_ptr<rocksdb::FileSystem> base) {
  return std::make_shared<ReserveFileSystem>(std::move(base));
}

}  // namespace raftkv::store
