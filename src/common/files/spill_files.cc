#include "common/files/spill_files.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <system_error>

#include "common/crc32c.h"
#include "common/log.h"
#include "common/log_pause.h"

namespace raftkv {

bool SpillSpace::Take(uint64_t bytes) {
  constexpr uint64_t kUsedBytesMax = uint64_t{16} << 30;
  const StatusOr<uint64_t> free = free_bytes_();
  const uint64_t used = used_bytes_ += bytes;
  if (free.ok() && used <= kUsedBytesMax && *free >= 2 * reserve_bytes_ + used + bytes) return true;
  used_bytes_ -= bytes;
  return false;
}

bool SpillSpace::IsNeededBack() const {
  const StatusOr<uint64_t> free = free_bytes_();
  return free.ok() && *free < reserve_bytes_ / 2 * 3;
}

class SpillFile::Piece final : public DeferredBytes {
 public:
  Piece(std::shared_ptr<const SpillFile> file, off_t offset, std::string_view bytes)
      : file_(std::move(file)), offset_(offset), size_(bytes.size()), checksum_(Crc32c(bytes)) {}

  size_t size() const override { return size_; }
  StatusOr<Chunk> Read(uint64_t /*position*/) const override {
    if (file_->space_->IsNeededBack()) return CutOff("this member's disk is nearly full");
    std::string bytes(size_, '\0');
    if (pread(file_->descriptor_, bytes.data(), size_, offset_) != std::ssize(bytes) ||
        Crc32c(bytes) != checksum_) {
      return CutOff("this member could not read its temporary file back");
    }
    return Chunk{std::make_shared<const std::string>(std::move(bytes))};
  }

 private:
  static Status CutOff(const std::string& cause) {
    return {Code::kUnavailable, "raftkv: a large response was cut off, because " + cause +
                                    "; ask another member, or read in pages"};
  }

  const std::shared_ptr<const SpillFile> file_;
  const off_t offset_;
  const size_t size_;
  const uint32_t checksum_;
};

// Closing frees the file's blocks, which takes long, and this thread may be an event loop.
SpillFile::~SpillFile() {
  if (size_ == 0) return;
  space_->closer_.Post([space = space_, descriptor = descriptor_, size = size_] {
    if (descriptor >= 0) close(descriptor);
    space->used_bytes_ -= size;
    --space->files_;
  });
}

std::shared_ptr<const DeferredBytes> SpillFile::Write(std::string_view bytes) {
  has_failed_ = has_failed_ || (size_ == 0 && space_->files_ >= SpillSpace::kFilesMax) ||
                !space_->Take(bytes.size());
  if (has_failed_) return nullptr;
  const auto offset = static_cast<off_t>(size_);
  if (size_ == 0 && !bytes.empty()) ++space_->files_;
  size_ += bytes.size();
  errno = ENOSPC;  // a short write sets no error
  has_failed_ = !Open() ||
                pwrite(descriptor_, bytes.data(), bytes.size(), offset) != std::ssize(bytes) ||
                !WriteBehind();
  if (!has_failed_) return std::make_shared<Piece>(shared_from_this(), offset, bytes);
  const std::string error = std::generic_category().message(errno);
  static LogPause log_pause;
  if (log_pause.Over())
    LogWarning("can't keep a large response in a temporary file in {}: {}", space_->directory_,
               error);
  return nullptr;
}

bool SpillFile::Open() {
  if (descriptor_ >= 0) return true;
  descriptor_ = open(space_->directory_.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
  if (descriptor_ >= 0) return true;
  // Some file systems can't make a file without a name.
  std::string path = space_->directory_ + "/response-XXXXXX";
  descriptor_ = mkostemp(path.data(), O_CLOEXEC);
  return descriptor_ >= 0 && unlink(path.c_str()) == 0;
}

// Unwritten pages count against a container's memory limit, and a sync of the log waits for all that
// is on its way to the disk. So this waits for the last few mebibytes, and starts writing the next.
// Many files share that allowance, and also wait for the next, so that their writes don't pile up.
bool SpillFile::WriteBehind() {
  constexpr uint64_t kUnwrittenBytesMax = 4 << 20;
  constexpr uint64_t kOfAllFilesMax = 8 << 20;
  const uint64_t share = kOfAllFilesMax / static_cast<uint64_t>(std::max(space_->files(), 1));
  if (size_ - flushed_ < std::min(kUnwrittenBytesMax, share)) return true;
  flushed_ = size_;
  const unsigned after = share < kUnwrittenBytesMax ? SYNC_FILE_RANGE_WAIT_AFTER : 0;
  const int result = sync_file_range(descriptor_, 0, 0,
                                     SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | after);
  // Some sandboxes lack the call, which is no reason to refuse a read.
  return result == 0 || (errno != EIO && errno != ENOSPC);
}

}  // namespace raftkv
