#include "store/files/held_files.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>

namespace raftkv::store {

void HeldFiles::Add(const std::string& path) {
  const int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return;
  struct stat info{};
  void* const start =
      fstat(fd, &info) == 0 ? mmap(nullptr, 1, PROT_NONE, MAP_PRIVATE, fd, 0) : MAP_FAILED;
  close(fd);
  if (start == MAP_FAILED) return;
  const auto unmap = [](void* mapped) { munmap(mapped, 1); };
  files_.push_back({{start, unmap}, static_cast<uint64_t>(info.st_size)});
}

void HeldFiles::Release(uint64_t bytes_per_second,
                        const std::function<bool(std::chrono::microseconds)>& pause) {
  using std::chrono::microseconds;
  constexpr microseconds kPauseMax(50'000);
  while (!files_.empty()) {
    // The pause comes first, because the file may be deleted only a moment after this call has begun.
    for (microseconds left(files_.back().bytes * 1'000'000 / bytes_per_second); left.count() > 0;
         left -= kPauseMax) {
      if (!pause(std::min(left, kPauseMax))) return files_.clear();
    }
    files_.pop_back();
  }
}

}  // namespace raftkv::store
