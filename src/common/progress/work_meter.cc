#include "common/progress/work_meter.h"

#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <fstream>
#include <mutex>
#include <set>
#include <string>
#include <utility>

namespace raftkv {
namespace {

struct MeteredThread;

struct MeteredThreads {
  std::mutex mutex;
  std::set<const MeteredThread*> all;
};

MeteredThreads& AllMeteredThreads() {
  static auto* const threads = new MeteredThreads;  // RocksDB's threads outlive main
  return *threads;
}

struct MeteredThread {
  MeteredThread() {
    const std::lock_guard lock(AllMeteredThreads().mutex);
    AllMeteredThreads().all.insert(this);
  }
  ~MeteredThread() {
    const std::lock_guard lock(AllMeteredThreads().mutex);
    AllMeteredThreads().all.erase(this);
  }

  const int id = static_cast<pid_t>(syscall(SYS_gettid));
  // By kind: counts beginnings and ends, so it is odd during an operation.
  std::array<std::atomic<uint64_t>, kWorkKinds> steps{};
};

void CountWorkSteps(WorkKind kind, uint64_t count) {
  thread_local MeteredThread thread;
  std::atomic<uint64_t>& steps = thread.steps[static_cast<size_t>(kind)];
  steps.store(steps.load(std::memory_order_relaxed) + count, std::memory_order_relaxed);
}

// No client waits for the reads of threads whose names begin so. If they hold up other work, that
// work shows it.
constexpr const char* kBackgroundThreads[] = {"rocksdb:",   "tier-merge", "defragment", "upkeep",
                                              "background", "backup",     "snapshot-",  "admin"};

// Asks the kernel, which also knows of waits for locks and for RocksDB's write stalls. Without
// /proc, every thread counts as blocked.
bool IsBlockedInForeground(int thread) {
  std::ifstream file("/proc/self/task/" + std::to_string(thread) + "/stat");
  std::string line;  // "ID (NAME) STATE ..."
  std::getline(file, line);
  const auto has = [&line](const std::string& part) {
    return line.find(part) != std::string::npos;
  };
  return !has(") R ") && std::ranges::none_of(kBackgroundThreads, [&has](const char* name) {
    return has(std::string("(") + name);
  });
}

}  // namespace

MeteredWork::MeteredWork(WorkKind kind) : kind_(kind) { CountWorkSteps(kind, 1); }

MeteredWork::~MeteredWork() { CountWorkSteps(kind_, 1); }

void MeteredWork::NoteProgress(WorkKind kind) { CountWorkSteps(kind, 2); }

WorkDelays WorkSampler::Sample(std::chrono::milliseconds interval) {
  const std::map<Operation, Times> earlier = std::exchange(unfinished_, {});
  {
    const std::lock_guard lock(AllMeteredThreads().mutex);
    for (const MeteredThread* thread : AllMeteredThreads().all) {
      for (size_t kind = 0; kind < kWorkKinds; ++kind) {
        const uint64_t steps = thread->steps[kind].load(std::memory_order_relaxed);
        if (steps % 2 == 1) unfinished_[{thread->id, static_cast<WorkKind>(kind), steps}] = {};
      }
    }
  }
  WorkDelays delays;
  for (auto& [operation, times] : unfinished_) {
    const auto seen = earlier.find(operation);
    if (seen == earlier.end()) continue;
    times = seen->second;
    times.age += interval;
    if (IsBlockedInForeground(operation.thread)) times.blocked += interval;
    delays.oldest = std::max(delays.oldest, times.age);
    delays.blocked_in(operation.kind) = std::max(delays.blocked_in(operation.kind), times.blocked);
  }
  return delays;
}

}  // namespace raftkv
