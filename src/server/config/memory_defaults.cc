#include "server/config/memory_defaults.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <sstream>
#include <string>

namespace raftkv::server {
namespace {

// Returns the memory of the process that the kernel can't take back, or UINT64_MAX if that is unknown.
uint64_t HeldMemoryBytes() {
  // It stays open, because the answer is needed most when descriptors may have run out too.
  static const int file = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
  std::array<char, 128> text{};
  if (pread(file, text.data(), text.size() - 1, 0) <= 0) return UINT64_MAX;
  uint64_t mapped = 0;
  uint64_t resident = 0;
  uint64_t of_files = 0;
  if (!(std::istringstream(text.data()) >> mapped >> resident >> of_files)) return UINT64_MAX;
  return (resident - of_files) * static_cast<uint64_t>(getpagesize());
}

}  // namespace

void FitDefaultsToMemory(std::optional<uint64_t> system_limit_bytes, const CLI::App& app,
                         ParsedOptions* parsed) {
  ServerOptions& o = parsed->options;
  o.system_memory_bytes = system_limit_bytes;
  o.memory_flags.limit_bytes = o.memory_limit_bytes;
  if (app.count("--block-cache-bytes") > 0) o.memory_flags.block_cache_bytes = o.block_cache_bytes;
  if (app.count("--memtable-bytes") > 0) o.memory_flags.memtable_bytes = o.memtable_bytes;
  const MemoryPlan plan = PlanMemory(o.memory_flags, system_limit_bytes);
  o.block_cache_bytes = plan.block_cache_bytes;
  o.memtable_bytes = plan.memtable_bytes;
  o.log_memtable_bytes = plan.log_memtable_bytes;
  (void)HeldMemoryBytes();  // opens its file
  o.memory = std::make_shared<MemoryBudget>(plan.limit_bytes, plan.cache_bytes(), HeldMemoryBytes);
  if (plan.limit_bytes == 0 || plan.limit_bytes >= kRoomyLimitBytes) return;
  parsed->notes.push_back("the memory limit is " + std::to_string(plan.limit_bytes >> 20) +
                          " MiB, so the defaults are smaller; using --block-cache-bytes=" +
                          std::to_string(o.block_cache_bytes) +
                          " --memtable-bytes=" + std::to_string(o.memtable_bytes));
}

}  // namespace raftkv::server
