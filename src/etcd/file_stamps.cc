#include "etcd/file_stamps.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <cstdint>

#include "common/coding.h"

namespace raftkv::etcd {
namespace {

uint64_t Nanoseconds(const statx_timestamp& time) {
  return static_cast<uint64_t>(time.tv_sec) * 1'000'000'000 + time.tv_nsec;
}

}  // namespace

StatusOr<std::string> StampFiles(const std::string& etcd_file, const std::string& own_file) {
  std::string births;
  std::string changes;
  for (const std::string& path : {etcd_file, own_file}) {
    struct statx file{};
    if (statx(AT_FDCWD, path.c_str(), 0, STATX_BASIC_STATS | STATX_BTIME, &file) != 0) {
      return SystemError("look at " + path);
    }
    // An inode's number is the second choice, because the next file may get it again.
    const bool has_birth = (file.stx_mask & STATX_BTIME) != 0 && file.stx_btime.tv_sec != 0;
    AppendLittleEndian64(&births, has_birth ? Nanoseconds(file.stx_btime) : file.stx_ino);
    AppendLittleEndian64(&changes, Nanoseconds(file.stx_mtime));
  }
  return births + changes;
}

bool WasReplacedAlone(std::string_view before, std::string_view now) {
  if (before.size() != now.size()) return false;
  const auto differs = [&](size_t number) {
    constexpr size_t kBytes = sizeof(uint64_t);
    return before.substr(number * kBytes, kBytes) != now.substr(number * kBytes, kBytes);
  };
  return (differs(0) && !differs(1)) || (differs(2) && !differs(3));
}

}  // namespace raftkv::etcd
