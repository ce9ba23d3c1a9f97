#include "server/process/memory_limit.h"

#include <algorithm>
#include <fstream>
#include <string>

namespace raftkv::server {
namespace {

// For "no limit", cgroup v1 has a number near 2^63, and v2 has the word "max".
constexpr uint64_t kNoMemoryLimit = uint64_t{1} << 62;

// A container may see only its own group, at the top of `mount`, under a name that says otherwise.
// So groups that are missing are passed over.
uint64_t LowestLimit(const std::filesystem::path& mount, const std::filesystem::path& group,
                     const char* file_name) {
  uint64_t lowest = kNoMemoryLimit;
  for (std::filesystem::path level = group.relative_path();; level = level.parent_path()) {
    uint64_t bytes = 0;
    if (std::ifstream(mount / level / file_name) >> bytes) lowest = std::min(lowest, bytes);
    if (level.empty()) return lowest;
  }
}

}  // namespace

std::optional<uint64_t> MemoryLimitBytes(const std::filesystem::path& root) {
  const std::filesystem::path mount = root / "sys/fs/cgroup";
  uint64_t lowest = kNoMemoryLimit;
  std::ifstream groups(root / "proc/self/cgroup");
  // Each line is "number:controllers:group". That of v2 names no controllers.
  for (std::string number, controllers, group; std::getline(groups, number, ':') &&
                                               std::getline(groups, controllers, ':') &&
                                               std::getline(groups, group);) {
    if (controllers.empty()) {
      lowest = std::min(lowest, LowestLimit(mount, group, "memory.max"));
    } else if (controllers == "memory") {
      lowest = std::min(lowest, LowestLimit(mount / "memory", group, "memory.limit_in_bytes"));
    }
  }
  return lowest < kNoMemoryLimit ? std::optional(lowest) : std::nullopt;
}

}  // namespace raftkv::server
