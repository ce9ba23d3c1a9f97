#include "store/files/metered_file_system.h"

#include <string>
#include <utility>

#include "common/progress/work_meter.h"

namespace raftkv::store {
namespace {

class MeteredFile : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  using FSRandomAccessFileOwnerWrapper::FSRandomAccessFileOwnerWrapper;

  rocksdb::IOStatus Read(uint64_t offset, size_t bytes, const rocksdb::IOOptions& options,
                         rocksdb::Slice* result, char* scratch,
                         rocksdb::IODebugContext* debug) const override {
    const MeteredWork work(WorkKind::kRead);
    return target()->Read(offset, bytes, options, result, scratch, debug);
  }

  rocksdb::IOStatus MultiRead(rocksdb::FSReadRequest* requests, size_t count,
                              const rocksdb::IOOptions& options,
                              rocksdb::IODebugContext* debug) override {
    const MeteredWork work(WorkKind::kRead);
    return target()->MultiRead(requests, count, options, debug);
  }

  rocksdb::IOStatus Prefetch(uint64_t offset, size_t bytes, const rocksdb::IOOptions& options,
                             rocksdb::IODebugContext* debug) override {
    const MeteredWork work(WorkKind::kRead);
    return target()->Prefetch(offset, bytes, options, debug);
  }
};

class MeteredWritableFile : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  using FSWritableFileOwnerWrapper::Append;
  using FSWritableFileOwnerWrapper::FSWritableFileOwnerWrapper;

  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           rocksdb::IODebugContext* debug) override {
    const MeteredIo io;
    return target()->Append(data, options, debug);
  }

  rocksdb::IOStatus Flush(const rocksdb::IOOptions& options,
                          rocksdb::IODebugContext* debug) override {
    const MeteredIo io;
    return target()->Flush(options, debug);
  }

  rocksdb::IOStatus Sync(const rocksdb::IOOptions& options,
                         rocksdb::IODebugContext* debug) override {
    const MeteredIo io;
    return target()->Sync(options, debug);
  }

  rocksdb::IOStatus RangeSync(uint64_t offset, uint64_t bytes, const rocksdb::IOOptions& options,
                              rocksdb::IODebugContext* debug) override {
    const MeteredIo io;
    return target()->RangeSync(offset, bytes, options, debug);
  }

  rocksdb::IOStatus Close(const rocksdb::IOOptions& options,
                          rocksdb::IODebugContext* debug) override {
    const MeteredIo io;
    return target()->Close(options, debug);
  }
};

class MeteredFileSystem : public rocksdb::FileSystemWrapper {
 public:
  using FileSystemWrapper::FileSystemWrapper;
  const char* Name() const override { return "raftkv.MeteredFileSystem"; }

  rocksdb::IOStatus NewRandomAccessFile(const std::string& path,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* out,
                                        rocksdb::IODebugContext* debug) override {
    if (!path.ends_with(".sst") && !path.ends_with(".blob")) {
      return target()->NewRandomAccessFile(path, options, out, debug);
    }
    const MeteredWork work(WorkKind::kRead);
    rocksdb::IOStatus status = target()->NewRandomAccessFile(path, options, out, debug);
    if (status.ok()) *out = std::make_unique<MeteredFile>(std::move(*out));
    return status;
  }

  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* out,
                                    rocksdb::IODebugContext* debug) override {
    const MeteredIo io;
    rocksdb::IOStatus status = target()->NewWritableFile(path, options, out, debug);
    if (status.ok()) *out = std::make_unique<MeteredWritableFile>(std::move(*out));
    return status;
  }
};

}  // namespace

std::shared_ptr<rocksdb::FileSystem> NewMeteredFileSystem(
    const std::shared_ptr<rocksdb::FileSystem>& base) {
  return std::make_shared<MeteredFileSystem>(base);
}

}  // namespace raftkv::store
