// Files of a scan return the right bytes with few reads, and hold few descriptors.
#include "store/files/scan_file_system.h"

#include <filesystem>

#include <gtest/gtest.h>

#include "common/rng.h"
#include "wal/wal_testing.h"

namespace raftkv::wal {
namespace {

// Counts the files that are opened, and can fail the next few.
class CountedOpens : public rocksdb::FileSystemWrapper {
 public:
  CountedOpens() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
  const char* Name() const override { return "CountedOpens"; }
  rocksdb::IOStatus NewRandomAccessFile(const std::string& path,
                                        const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* out,
                                        rocksdb::IODebugContext* debug) override {
    if (++opens_ <= last_failure_) return rocksdb::IOStatus::IOError("planned");
    return FileSystemWrapper::NewRandomAccessFile(path, options, out, debug);
  }
  int opens() const { return opens_; }
  void FailNext(int count) { last_failure_ = opens_ + count; }

 private:
  int opens_ = 0;
  int last_failure_ = 0;
};

class ScanFileSystemTest : public ::testing::Test {
 protected:
  void SetUp() override {
    for (char& byte : content_) byte = static_cast<char>(rng_.Below(256));
    WriteFileBytes(path_, content_);
    ASSERT_TRUE(files_->NewRandomAccessFile(path_, {}, &file_, nullptr).ok());
  }

  // Returns the bytes, or the error.
  std::string Read(uint64_t offset, size_t bytes) {
    std::string scratch(bytes, '\0');
    rocksdb::Slice result;
    const auto status = file_->Read(offset, bytes, {}, &result, scratch.data(), nullptr);
    return status.ok() ? result.ToString() : status.ToString();
  }

  Rng rng_{1};
  TempDir dir_{TempDir::kMemory};
  const std::string path_ = dir_.Sub("000001.blob");
  std::string content_ = std::string(1000, '\0');
  const std::shared_ptr<CountedOpens> base_ = std::make_shared<CountedOpens>();
  const std::shared_ptr<rocksdb::FileSystem> files_ =
      store::NewScanFileSystem(base_, 100, /*descriptors_max=*/0);
  std::unique_ptr<rocksdb::FSRandomAccessFile> file_;
};

TEST_F(ScanFileSystemTest, ReadsOfAnySizeAndOrderAreRight) {
  for (int i = 0; i < 20'000; ++i) {
    const size_t offset = rng_.Below(content_.size() + 50);
    const size_t bytes = rng_.Below(i % 4 == 0 ? 300 : 40);
    ASSERT_EQ(Read(offset, bytes), content_.substr(std::min(offset, content_.size()), bytes))
        << bytes << " bytes at " << offset;
  }
}

TEST_F(ScanFileSystemTest, ReadsInOrderOpenTheFileOnceForEachBuffer) {
  const int before = base_->opens();
  for (size_t at = 0; at < content_.size(); at += 10)
    ASSERT_EQ(Read(at, 10), content_.substr(at, 10));
  EXPECT_EQ(base_->opens() - before, 3 + 10);  // The first three reads are not buffered.
}

TEST_F(ScanFileSystemTest, OnlySoManyFilesKeepADescriptor) {
  const auto files = store::NewScanFileSystem(base_, 100, /*descriptors_max=*/2);
  for (int round = 0; round < 2; ++round) {  // Closed files give their descriptors back.
    std::vector<std::unique_ptr<rocksdb::FSRandomAccessFile>> open;
    while (open.size() < 5) {
      ASSERT_TRUE(files->NewRandomAccessFile(path_, {}, &file_, nullptr).ok());
      ASSERT_EQ(Read(7, 10), content_.substr(7, 10));
      open.push_back(std::move(file_));
    }
    int held = 0;
    for (const auto& descriptor : std::filesystem::directory_iterator("/proc/self/fd")) {
      std::error_code closed;
      if (std::filesystem::equivalent(descriptor, path_, closed)) ++held;
    }
    EXPECT_EQ(held, 2);
  }
}

TEST_F(ScanFileSystemTest, AnErrorNeverYieldsTheFormerBuffer) {
  for (int i = 0; i < 5; ++i) ASSERT_EQ(Read(0, 10), content_.substr(0, 10));
  base_->FailNext(2);
  EXPECT_EQ(Read(500, 10), "IO error: planned");
  base_->FailNext(1);
  EXPECT_EQ(Read(500, 10), content_.substr(500, 10));
}

TEST_F(ScanFileSystemTest, AMissingFileCannotBeOpened) {
  EXPECT_FALSE(files_->NewRandomAccessFile(dir_.Sub("000002.blob"), {}, &file_, nullptr).ok());
}

TEST(ScanBuffers, TakeLimitedMemoryHoweverManyFilesThereAre) {
  for (const size_t files : {0, 1, 300, 1000, 100'000}) {
    EXPECT_LE(files * store::ScanBufferBytes(files), 32U << 20);
  }
}

}  // namespace
}  // namespace raftkv::wal
