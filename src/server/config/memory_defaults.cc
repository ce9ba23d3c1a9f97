#include "server/config/memory_defaults.h"

#include <string>

namespace raftkv::server {

void FitDefaultsToMemory(uint64_t system_limit_bytes, const CLI::App& app, ParsedOptions* parsed) {
  ServerOptions& o = parsed->options;
  o.system_memory_bytes = system_limit_bytes;
  o.memory_flags.limit_bytes = o.memory_limit_bytes;
  if (app.count("--block-cache-bytes") > 0) o.memory_flags.block_cache_bytes = o.block_cache_bytes;
  if (app.count("--memtable-bytes") > 0) o.memory_flags.memtable_bytes = o.memtable_bytes;
  const MemoryPlan plan = o.FirstMemoryPlan();
  o.block_cache_bytes = plan.block_cache_bytes;
  o.memtable_bytes = plan.memtable_bytes;
  o.log_memtable_bytes = plan.log_memtable_bytes;
  if (plan.limit_bytes >= kRoomyLimitBytes) return;
  parsed->notes.push_back("the memory limit is " + std::to_string(plan.limit_bytes >> 20) +
                          " MiB, so the defaults are smaller; using --block-cache-bytes=" +
                          std::to_string(o.block_cache_bytes) +
                          " --memtable-bytes=" + std::to_string(o.memtable_bytes));
}

}  // namespace raftkv::server
