#include "common/files/spare_inodes.h"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <mutex>
#include <vector>

namespace raftkv {
namespace {

struct SpareInodes {
  bool TakeOne(const std::string& directory) {
    const int file = OpenUnnamedFile(directory);
    if (file < 0) {
      can_take = errno != EOPNOTSUPP;
      return false;
    }
    void* const mapping = mmap(nullptr, 1, PROT_NONE, MAP_PRIVATE, file, 0);
    close(file);
    can_take = mapping != MAP_FAILED;
    if (can_take) mappings.push_back(mapping);
    return can_take;
  }

  bool GiveOneBack() {
    if (mappings.empty()) return false;
    munmap(mappings.back(), 1);
    mappings.pop_back();
    return true;
  }

  std::mutex mutex;
  // A mapping keeps its file alive as a descriptor would, but clients need the descriptors.
  std::vector<void*> mappings;
  bool can_take = true;  // not all file systems have files without a name
};

SpareInodes& SparesOfProcess() {
  static SpareInodes spares;
  return spares;
}

}  // namespace

std::optional<Inodes> BalanceSpareInodes(const std::string& directory) {
  constexpr uint64_t kSparesMax = 64;
  // They go back in portions, since the other program may take those too.
  constexpr uint64_t kFreeWanted = 24;
  const std::optional<Inodes> inodes = CountInodes(directory);
  if (!inodes) return std::nullopt;
  SpareInodes& spares = SparesOfProcess();
  const std::lock_guard lock(spares.mutex);
  uint64_t free = inodes->free;
  while (free < kFreeWanted && spares.GiveOneBack()) ++free;
  const uint64_t plenty = 2 * std::max(inodes->reserve, kFreeWanted);
  const uint64_t wanted = std::min(inodes->reserve, kSparesMax);
  while (spares.can_take && free > plenty && spares.mappings.size() < wanted &&
         spares.TakeOne(directory))
    --free;
  return inodes;
}

bool ReleaseSpareInode() {
  SpareInodes& spares = SparesOfProcess();
  const std::lock_guard lock(spares.mutex);
  return spares.GiveOneBack();
}

}  // namespace raftkv
