// Keeps the parts of responses that don't fit into memory in temporary files, until they are sent.
//
// The files have no names, so a crash leaves none behind. Together they take at most half of the
// free space beyond twice the reserve. If other writes then bring the disk close to the reserve,
// reading fails, which ends the responses and frees their space.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "common/encoded_message.h"
#include "common/status.h"
#include "common/worker_pool.h"

namespace raftkv {

// Thread-safe. Must outlive all files.
class SpillSpace {
 public:
  using FreeBytes = std::function<StatusOr<uint64_t>()>;

  SpillSpace(std::string directory, uint64_t reserve_bytes, FreeBytes free_bytes)
      : directory_(std::move(directory)),
        reserve_bytes_(reserve_bytes),
        free_bytes_(std::move(free_bytes)) {}

  static constexpr int kFilesMax = 256;  // the store needs descriptors too

  uint64_t used_bytes() const { return used_bytes_; }
  int files() const { return files_; }

 private:
  friend class SpillFile;

  // Counts `bytes` as used, or returns false if there is no room for them.
  bool Take(uint64_t bytes);
  bool IsNeededBack() const;

  const std::string directory_;
  const uint64_t reserve_bytes_;
  const FreeBytes free_bytes_;
  std::atomic<uint64_t> used_bytes_{0};
  std::atomic<int> files_{0};
  WorkerPool closer_{1, "spill-closer"};
};

// One thread writes. Any thread may drop the file or its pieces, without waiting for the disk.
class SpillFile : public std::enable_shared_from_this<SpillFile> {
 public:
  explicit SpillFile(SpillSpace* space) : space_(space) {}
  ~SpillFile();
  SpillFile(const SpillFile&) = delete;
  SpillFile& operator=(const SpillFile&) = delete;

  // Appends `bytes`, and returns a piece that reads them back and keeps the file open. Returns null
  // if there is no room or the write fails, and from then on.
  std::shared_ptr<const DeferredBytes> Write(std::string_view bytes);

 private:
  class Piece;

  bool Open();
  bool WriteBehind();

  SpillSpace* const space_;
  int descriptor_ = -1;
  uint64_t size_ = 0;
  uint64_t flushed_ = 0;  // the kernel was told to write this much to the disk
  bool has_failed_ = false;
};

}  // namespace raftkv
