#include "server/process/memory_limit.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/types.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <fstream>
#include <sstream>
#include <string>
#include <string_view>
#include <thread>

// Null unless the program has jemalloc.
extern "C" __attribute__((weak)) int mallctl(const char*, void*, size_t*, void*, size_t) noexcept;

namespace raftkv::server {
namespace {

// For "no limit", cgroup v1 has a number near 2^63, and v2 has the word "max".
constexpr uint64_t kNoGroupLimit = uint64_t{1} << 62;

// Returns the lowest of what `read` finds in the folders of the process's group and those above it.
//
// A container may see only its own group, at the top of the mount, under a name that says otherwise.
// So groups that are missing are passed over.
std::optional<uint64_t> LowestLimit(const std::filesystem::path& root,
                                    const std::string& controller,
                                    uint64_t (*read)(const std::filesystem::path&)) {
  uint64_t lowest = kNoGroupLimit;
  std::ifstream groups(root / "proc/self/cgroup");
  // Each line is "number:controllers:group". That of v2 names no controllers.
  for (std::string number, controllers, group; std::getline(groups, number, ':') &&
                                               std::getline(groups, controllers, ':') &&
                                               std::getline(groups, group);) {
    const bool is_v1 = ("," + controllers + ",").find("," + controller + ",") != std::string::npos;
    if (!is_v1 && !controllers.empty()) continue;
    const std::filesystem::path mount = root / "sys/fs/cgroup" / (is_v1 ? controller : "");
    for (auto level = std::filesystem::path(group).relative_path();; level = level.parent_path()) {
      lowest = std::min(lowest, read(mount / level));
      if (level.empty()) break;
    }
  }
  return lowest < kNoGroupLimit ? std::optional(lowest) : std::nullopt;
}

bool HasChosenDecay() {
  const char* const chosen = std::getenv("MALLOC_CONF");
  return chosen != nullptr && std::string_view(chosen).find("dirty_decay_ms") != std::string::npos;
}

}  // namespace

uint64_t MemoryLimitBytes(const std::filesystem::path& root) {
  const auto of_groups = LowestLimit(root, "memory", [](const std::filesystem::path& group) {
    uint64_t lowest = kNoGroupLimit;
    // Above memory.high, the kernel slows a process down until it misses its heartbeats.
    for (const char* file : {"memory.max", "memory.high", "memory.limit_in_bytes"}) {
      if (uint64_t bytes = 0; std::ifstream(group / file) >> bytes && bytes > 0)
        lowest = std::min(lowest, bytes);
    }
    return lowest;
  });
  std::string name;
  uint64_t machine_kib = 0;
  std::ifstream(root / "proc/meminfo") >> name >> machine_kib;
  const auto pages = static_cast<uint64_t>(sysconf(_SC_PHYS_PAGES));
  const uint64_t machine_bytes =
      name == "MemTotal:" && machine_kib > 0 ? machine_kib << 10 : pages * getpagesize();
  return std::min(machine_bytes, of_groups.value_or(UINT64_MAX));
}

std::optional<size_t> ProcessorQuota(const std::filesystem::path& root) {
  return LowestLimit(root, "cpu", [](const std::filesystem::path& group) {
    int64_t quota = 0;
    int64_t period = 0;
    if (!(std::ifstream(group / "cpu.max") >> quota >> period)) {
      std::ifstream(group / "cpu.cfs_quota_us") >> quota;
      std::ifstream(group / "cpu.cfs_period_us") >> period;
    }
    return quota > 0 && period > 0 ? static_cast<uint64_t>((quota + period - 1) / period)
                                   : kNoGroupLimit;
  });
}

size_t UsableProcessors() {
  cpu_set_t allowed;
  const size_t processors = sched_getaffinity(0, sizeof(allowed), &allowed) == 0
                                ? static_cast<size_t>(CPU_COUNT(&allowed))
                                : std::thread::hardware_concurrency();
  return std::min(processors, ProcessorQuota().value_or(SIZE_MAX));
}

uint64_t HeldMemoryBytes() {
  // It stays open, because the answer is needed most when descriptors may have run out too.
  static const int file = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
  std::array<char, 128> text{};
  uint64_t mapped = 0;
  uint64_t resident = 0;
  uint64_t of_files = 0;
  if (pread(file, text.data(), text.size() - 1, 0) > 0 &&
      std::istringstream(text.data()) >> mapped >> resident >> of_files) {
    return (resident - of_files) * static_cast<uint64_t>(getpagesize());
  }
  // jemalloc updates its statistics only when the epoch is written.
  uint64_t epoch = 1;
  size_t size = sizeof(resident);
  if (mallctl != nullptr && mallctl("epoch", nullptr, nullptr, &epoch, sizeof(epoch)) == 0)
    mallctl("stats.resident", &resident, &size, nullptr, 0);
  return resident;
}

void ReturnFreeMemorySoon(uint64_t limit_bytes) {
  if (HasChosenDecay()) return;
  // jemalloc keeps them for ten seconds. A busy node frees about a mebibyte in a millisecond.
  constexpr uint64_t kUsualMs = 10'000;
  auto milliseconds = static_cast<ssize_t>(std::min((limit_bytes >> 20) / 8, kUsualMs));
  unsigned arenas = 0;
  size_t size = sizeof(arenas);
  if (mallctl == nullptr || mallctl("opt.narenas", &arenas, &size, nullptr, 0) != 0) return;
  mallctl("arenas.dirty_decay_ms", nullptr, nullptr, &milliseconds, sizeof(milliseconds));
  for (unsigned arena = 0; arena < arenas; ++arena) {
    const std::string name = "arena." + std::to_string(arena) + ".dirty_decay_ms";
    mallctl(name.c_str(), nullptr, nullptr, &milliseconds, sizeof(milliseconds));
  }
}

void ReturnIdleArenasMemory(bool at_once) {
  // jemalloc takes the number 4096 for all arenas.
  if (mallctl != nullptr)
    mallctl(at_once && !HasChosenDecay() ? "arena.4096.purge" : "arena.4096.decay", nullptr,
            nullptr, nullptr, 0);
}

}  // namespace raftkv::server
