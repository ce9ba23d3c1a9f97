#include "server/space/spare_inodes.h"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

namespace raftkv::server {

SpareInodes::SpareInodes(std::string directory) : directory_(std::move(directory)) { Balance(); }

SpareInodes::~SpareInodes() {
  while (!mappings_.empty()) GiveOneBack();
}

std::optional<Inodes> SpareInodes::Balance() {
  constexpr uint64_t kSparesMax = 64;
  // They go back in portions, since the other program may take those too.
  constexpr uint64_t kFreeWanted = 24;
  const std::optional<Inodes> inodes = CountInodes(directory_);
  if (!inodes) return std::nullopt;
  uint64_t free = inodes->free;
  for (; free < kFreeWanted && !mappings_.empty(); ++free) GiveOneBack();
  const uint64_t plenty = 2 * std::max(inodes->reserve, kFreeWanted);
  const uint64_t wanted = std::min(inodes->reserve, kSparesMax);
  while (can_take_ && free > plenty && mappings_.size() < wanted && TakeOne()) --free;
  return inodes;
}

bool SpareInodes::TakeOne() {
  const int file = OpenUnnamedFile(directory_);
  if (file < 0) {
    can_take_ = errno != EOPNOTSUPP;
    return false;
  }
  void* const mapping = mmap(nullptr, 1, PROT_NONE, MAP_PRIVATE, file, 0);
  close(file);
  can_take_ = mapping != MAP_FAILED;
  if (can_take_) mappings_.push_back(mapping);
  return can_take_;
}

void SpareInodes::GiveOneBack() {
  munmap(mappings_.back(), 1);
  mappings_.pop_back();
}

}  // namespace raftkv::server
