#include "server/config/memory_defaults.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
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

void ShrinkCaches(uint64_t limit_bytes, const CLI::App& app, ParsedOptions* parsed) {
  // The usual sizes take half of this. The rest is for requests, watches and the kernel's cache.
  constexpr uint64_t kUsualLimitMib = 1536;
  // Smaller memtables would be flushed all the time, and save little beside the program itself.
  constexpr uint64_t kLimitMibMin = 96;
  const uint64_t limit_mib = limit_bytes >> 20;
  if (limit_mib >= kUsualLimitMib) return;
  const auto shrink = [share = std::max(limit_mib, kLimitMibMin)](uint64_t* bytes) {
    *bytes = ((*bytes >> 20) * share / kUsualLimitMib) << 20;
  };
  ServerOptions& options = parsed->options;
  if (app.count("--block-cache-bytes") == 0) shrink(&options.block_cache_bytes);
  if (app.count("--memtable-bytes") == 0) shrink(&options.memtable_bytes);
  options.log_memtable_bytes = 48 << 20;  // the rest of it is worth more as room for requests
  shrink(&options.log_memtable_bytes);
  parsed->notes.push_back("the memory limit is " + std::to_string(limit_mib) +
                          " MiB, so the defaults are smaller; using --block-cache-bytes=" +
                          std::to_string(options.block_cache_bytes) +
                          " --memtable-bytes=" + std::to_string(options.memtable_bytes));
}

}  // namespace

void FitDefaultsToMemory(uint64_t limit_bytes, const CLI::App& app, ParsedOptions* parsed) {
  ShrinkCaches(limit_bytes, app, parsed);
  (void)HeldMemoryBytes();  // opens its file
  ServerOptions& o = parsed->options;
  o.memory = std::make_shared<MemoryBudget>(
      limit_bytes, o.block_cache_bytes + 3 * o.memtable_bytes + 2 * o.log_memtable_bytes,
      HeldMemoryBytes);
}

}  // namespace raftkv::server
