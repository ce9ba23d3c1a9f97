#include "tools/ctl/monitor/disk_trial.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <vector>

#include "common/coding.h"
#include "common/rng.h"

namespace raftkv::tools::ctl {
namespace {

constexpr size_t kBlockBytes = 4096;
constexpr size_t kTrialBytes = kTrialBlocks * kBlockBytes;

// Owns a descriptor.
class TrialDescriptor {
 public:
  explicit TrialDescriptor(int fd) : fd_(fd) {}
  TrialDescriptor(const TrialDescriptor&) = delete;
  ~TrialDescriptor() {
    if (is_open()) close(fd_);
  }

  bool is_open() const { return fd_ >= 0; }
  bool Sync() const { return fdatasync(fd_) == 0; }
  bool Write(const std::string& bytes, size_t at) const {
    errno = ENOSPC;  // a short write sets none
    return pwrite(fd_, bytes.data(), bytes.size(), static_cast<off_t>(at)) == std::ssize(bytes);
  }
  bool Read(std::string* bytes, size_t at) const {
    return pread(fd_, bytes->data(), bytes->size(), static_cast<off_t>(at)) == std::ssize(*bytes);
  }
  bool FillWithZeros() const {
    // In small pieces: the kernel would keep a large one in a large page, which is slower to sync.
    const std::string zeros(kBlockBytes, '\0');
    for (size_t at = 0; at < kTrialBytes; at += kBlockBytes) {
      if (!Write(zeros, at)) return false;
    }
    return Sync();
  }

 private:
  const int fd_;
};

// Returns the number, followed by random bytes that depend on it.
std::string Block(uint64_t number, size_t size = kBlockBytes) {
  std::string bytes;
  AppendLittleEndian64(&bytes, number);
  for (Rng rng(number); bytes.size() < size;) AppendLittleEndian64(&bytes, rng.Next());
  return bytes;
}

// Scatters the blocks, because a disk's cache takes longest to write those. An odd factor reaches
// every slot.
size_t SlotOf(uint64_t number) { return number * 6151 % kTrialBlocks; }

}  // namespace

StatusOr<SyncTimes> TimeSyncs(const std::string& directory, size_t bytes, double seconds) {
  std::string path = directory + "/raftkv-doctor-XXXXXX";
  const TrialDescriptor file(mkstemp(path.data()));
  if (!file.is_open() || unlink(path.c_str()) != 0 || !file.FillWithZeros()) {
    return SystemError("write 64 MiB in " + directory);
  }
  std::vector<double> times_ms;
  double total_ms = 0;
  while (total_ms < seconds * 1000 && times_ms.size() < kTrialBlocks) {
    const std::string block = Block(times_ms.size(), bytes);
    const auto begin = std::chrono::steady_clock::now();
    if (!file.Write(block, times_ms.size() % (kTrialBytes / bytes) * bytes) || !file.Sync()) {
      return SystemError("write in " + directory);
    }
    const std::chrono::duration<double, std::milli> took = std::chrono::steady_clock::now() - begin;
    total_ms += times_ms.emplace_back(took.count());
  }
  std::sort(times_ms.begin(), times_ms.end());
  const size_t count = times_ms.size();
  return SyncTimes{times_ms[count / 2], times_ms[count * 99 / 100],
                   static_cast<double>(count) * 1000 / total_ms};
}

std::string TrialFile(const std::string& directory) { return directory + "/raftkv-pull-the-plug"; }

Status WriteBlocks(const std::string& directory, const std::function<bool(uint64_t)>& confirm) {
  const std::string path = TrialFile(directory);
  const TrialDescriptor file(open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL, 0600));
  if (!file.is_open() && errno == EEXIST) {
    return {Code::kAlreadyExists,
            path + " is from an earlier trial: check it with --confirmed, or remove it"};
  }
  if (!file.is_open()) return SystemError("create " + path);
  if (!file.FillWithZeros() || !TrialDescriptor(open(directory.c_str(), O_RDONLY)).Sync()) {
    const Status failed = SystemError("write 64 MiB to " + path);
    unlink(path.c_str());
    return failed;
  }
  for (uint64_t number = 1;; ++number) {
    if (!file.Write(Block(number), SlotOf(number) * kBlockBytes) || !file.Sync()) {
      return SystemError("write to " + path);
    }
    if (!confirm(number)) return Status::Ok();
  }
}

StatusOr<uint64_t> CountLostBlocks(const std::string& directory, uint64_t confirmed) {
  const TrialDescriptor file(open(TrialFile(directory).c_str(), O_RDONLY));
  if (!file.is_open()) return SystemError("open " + TrialFile(directory));
  std::vector<uint64_t> found(kTrialBlocks);
  std::string block(kBlockBytes, '\0');
  for (size_t slot = 0; slot < kTrialBlocks; ++slot) {
    std::string_view rest = block;
    uint64_t number = 0;
    if (file.Read(&block, slot * kBlockBytes) && ConsumeLittleEndian64(&rest, &number) &&
        SlotOf(number) == slot && block == Block(number)) {
      found[slot] = number;
    }
  }
  // A block is written only after the one before was confirmed, whether or not the report got out.
  const uint64_t newest = std::max(confirmed, *std::max_element(found.begin(), found.end()));
  uint64_t lost = 0;
  // The slot after the newest block is left out: the power may have failed in the middle of it.
  for (uint64_t age = 0; age < std::min(newest, kTrialBlocks - 1); ++age) {
    if (found[SlotOf(newest - age)] != newest - age) ++lost;
  }
  return lost;
}

}  // namespace raftkv::tools::ctl
