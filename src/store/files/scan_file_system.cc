#include "store/files/scan_file_system.h"

#include <algorithm>
#include <atomic>
#include <cstring>
#include <mutex>
#include <string>
#include <utility>

namespace raftkv::store {
namespace {

// What the files of one scan share.
struct Scan {
  std::shared_ptr<rocksdb::FileSystem> base;
  std::atomic<int> free_descriptors;
};

class ScannedFile : public rocksdb::FSRandomAccessFile {
 public:
  ScannedFile(std::shared_ptr<Scan> scan, std::string path,
              std::unique_ptr<rocksdb::FSRandomAccessFile> file, size_t buffer_bytes)
      : scan_(std::move(scan)), path_(std::move(path)), buffer_bytes_(buffer_bytes) {
    if (--scan_->free_descriptors >= 0) {
      kept_ = std::move(file);
    } else {
      ++scan_->free_descriptors;
    }
  }
  ~ScannedFile() override {
    if (kept_) ++scan_->free_descriptors;
  }

  rocksdb::IOStatus Read(uint64_t offset, size_t bytes, const rocksdb::IOOptions& /*options*/,
                         rocksdb::Slice* result, char* scratch,
                         rocksdb::IODebugContext* /*debug*/) const override {
    // The part of a value at the end of the buffer is read twice, so large values gain nothing.
    if (bytes < buffer_bytes_ / 3) {
      const std::lock_guard lock(mutex_);
      if (++small_reads_ > kUnbufferedReads && !IsBuffered(offset, bytes)) Fill(offset);
      if (IsBuffered(offset, bytes)) {
        std::memcpy(scratch, buffer_.data() + (offset - buffer_offset_), bytes);
        *result = {scratch, bytes};
        return rocksdb::IOStatus::OK();
      }
    }
    return ReadFromFile(offset, bytes, result, scratch);
  }

 private:
  // The first reads fetch the header, the footer and one value. They skip the buffer, because RocksDB
  // may close the file right after them if there are more files than the process may open.
  static constexpr uint64_t kUnbufferedReads = 3;

  bool IsBuffered(uint64_t offset, size_t bytes) const {
    return offset >= buffer_offset_ && bytes <= buffer_.size() &&
           offset - buffer_offset_ <= buffer_.size() - bytes;
  }

  // An error only leaves the buffer empty, because it may concern bytes that nobody needs.
  void Fill(uint64_t offset) const {
    buffer_.resize(buffer_bytes_);
    buffer_offset_ = offset;
    rocksdb::Slice found;
    const bool is_read = ReadFromFile(offset, buffer_.size(), &found, buffer_.data()).ok();
    buffer_.resize(is_read ? found.size() : 0);
  }

  // raftkv maps no file into memory, so the result is always in `scratch`.
  rocksdb::IOStatus ReadFromFile(uint64_t offset, size_t bytes, rocksdb::Slice* result,
                                 char* scratch) const {
    if (kept_) return kept_->Read(offset, bytes, {}, result, scratch, nullptr);
    std::unique_ptr<rocksdb::FSRandomAccessFile> file;
    const rocksdb::IOStatus opened = scan_->base->NewRandomAccessFile(path_, {}, &file, nullptr);
    return opened.ok() ? file->Read(offset, bytes, {}, result, scratch, nullptr) : opened;
  }

  const std::shared_ptr<Scan> scan_;
  const std::string path_;
  const size_t buffer_bytes_;
  std::unique_ptr<rocksdb::FSRandomAccessFile> kept_;  // null if no descriptor was free
  mutable std::mutex mutex_;                           // guards the members below
  mutable uint64_t small_reads_ = 0;
  mutable std::string buffer_;
  mutable uint64_t buffer_offset_ = 0;
};

class ScanFileSystem : public rocksdb::FileSystemWrapper {
 public:
  ScanFileSystem(const std::shared_ptr<rocksdb::FileSystem>& base, size_t buffer_bytes,
                 int descriptors_max)
      : FileSystemWrapper(base),
        scan_(new Scan{base, descriptors_max}),
        buffer_bytes_(buffer_bytes) {}
  const char* Name() const override { return "raftkv.ScanFileSystem"; }

  rocksdb::IOStatus NewRandomAccessFile(const std::string& path,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* out,
                                        rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = FileSystemWrapper::NewRandomAccessFile(path, options, out, debug);
    // RocksDB reads ahead in tables by itself.
    const size_t buffer_bytes = path.ends_with(".blob") ? buffer_bytes_ : 0;
    if (status.ok()) {
      *out = std::make_unique<ScannedFile>(scan_, path, std::move(*out), buffer_bytes);
    }
    return status;
  }

 private:
  const std::shared_ptr<Scan> scan_;
  const size_t buffer_bytes_;
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> NewScanFileSystem(std::shared_ptr<rocksdb::FileSystem> base,
                                                       size_t buffer_bytes, int descriptors_max) {
  return std::make_shared<ScanFileSystem>(std::move(base), buffer_bytes, descriptors_max);
}

size_t ScanBufferBytes(size_t file_count, size_t all_bytes) {
  constexpr size_t kBufferBytesMax = 128 << 10;
  return std::min(all_bytes / std::max<size_t>(file_count, 1), kBufferBytesMax);
}

}  // namespace raftkv::store
