#include "store/files/reserve_file_system.h"

#include <filesystem>
#include <string>
#include <string_view>
#include <utility>

namespace raftkv::store {
namespace {

constexpr char kReserveReached[] = "the rest of the disk is reserved";

thread_local uint64_t reserve_of_thread = 0;
thread_local const std::atomic<bool>* canceled_of_thread = nullptr;

class ReservingFile : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  ReservingFile(std::unique_ptr<rocksdb::FSWritableFile> file, rocksdb::FileSystem* system,
                const std::string& path)
      : FSWritableFileOwnerWrapper(std::move(file)),
        system_(system),
        directory_(std::filesystem::path(path).parent_path()) {}

  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           rocksdb::IODebugContext* debug) override {
    const bool is_canceled = canceled_ != nullptr && *canceled_;
    if (is_canceled || !Fits(data.size())) return rocksdb::IOStatus::NoSpace(kReserveReached);
    return FSWritableFileOwnerWrapper::Append(data, options, debug);
  }

  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           const rocksdb::DataVerificationInfo& /*unused*/,
                           rocksdb::IODebugContext* debug) override {
    return Append(data, options, debug);
  }

 private:
  // RocksDB appends up to a mebibyte at once, so asking each time costs little.
  bool Fits(size_t bytes) const {
    uint64_t free_bytes = 0;
    return !system_->GetFreeSpace(directory_, {}, &free_bytes, nullptr).ok() ||
           (free_bytes >= bytes && free_bytes - bytes >= reserve_bytes_);
  }

  rocksdb::FileSystem* const system_;
  const std::string directory_;
  const uint64_t reserve_bytes_ = reserve_of_thread;
  const std::atomic<bool>* const canceled_ = canceled_of_thread;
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

void SetReserveOfThread(uint64_t bytes, const std::atomic<bool>* canceled) {
  reserve_of_thread = bytes;
  canceled_of_thread = canceled;
}

bool IsReserveReached(const rocksdb::Status& status) {
  return status.IsNoSpace() && status.getState() != nullptr &&
         std::string_view(status.getState()) == kReserveReached;
}

std::shared_ptr<rocksdb::FileSystem> NewReserveFileSystem(
    std::shared_ptr<rocksdb::FileSystem> base) {
  return std::make_shared<ReserveFileSystem>(std::move(base));
}

}  // namespace raftkv::store
