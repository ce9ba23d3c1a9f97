// Sets jemalloc's defaults for raftkvd. The environment variable MALLOC_CONF overrides them.
#include <sched.h>

#include <algorithm>
#include <charconv>
#include <cstring>
#include <iterator>

#include <jemalloc/jemalloc.h>

namespace raftkv::server {
namespace {

// Each arena keeps the pages that were freed in it, so a node would hold the sum of their peaks.
// jemalloc makes four arenas for each processor. Far fewer are enough, because most allocations
// come from a thread's own cache and take no lock.
void LimitArenas() {
  constexpr int kProcessorsPerArena = 2;
  static char options[32] = "narenas:";
  cpu_set_t processors;
  if (sched_getaffinity(0, sizeof(processors), &processors) != 0) return;
  const int arenas = std::max(1, CPU_COUNT(&processors) / kProcessorsPerArena);
  std::to_chars(options + std::strlen(options), std::end(options) - 1, arenas);
  malloc_conf = options;
}

// jemalloc reads its options at the first allocation, which libraries make before main.
__attribute__((section(".preinit_array"), used)) void (*before_first_allocation)() = LimitArenas;

}  // namespace
}  // namespace raftkv::server
