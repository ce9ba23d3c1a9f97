#include "common/progress/work_meter.h"

#include <sys/syscall.h>
#include <unistd.h>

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
  // These three are as in ThreadSample.
  std::array<std::atomic<uint64_t>, kWorkKinds> steps{};
  std::atomic<uint64_t> io_steps{0};
  std::atomic<Worker> waits_for{Worker::kForeground};
  int io_depth = 0;
};

MeteredThread& ThisMeteredThread() {
  thread_local MeteredThread thread;
  return thread;
}

void AddSteps(std::atomic<uint64_t>* steps, uint64_t count) {
  steps->store(steps->load(std::memory_order_relaxed) + count, std::memory_order_relaxed);
}

void CountWorkSteps(WorkKind kind, uint64_t count) {
  AddSteps(&ThisMeteredThread().steps[static_cast<size_t>(kind)], count);
}

void CountIoDepth(int change) {
  MeteredThread& thread = ThisMeteredThread();
  const int before = std::exchange(thread.io_depth, thread.io_depth + change);
  if (before == 0 || thread.io_depth == 0) AddSteps(&thread.io_steps, 1);
}

// Lists how the names of background threads begin. The first match counts.
constexpr std::pair<const char*, Worker> kBackgroundThreads[] = {
    {"rocksdb:high", Worker::kFlush},
    {"rocksdb:", Worker::kMerge},
    {"merge-planner", Worker::kOtherBackground},
    {"merge", Worker::kMerge},
    {"upkeep", Worker::kOtherBackground},
    {"background", Worker::kOtherBackground},
    {"backup", Worker::kOtherBackground},
    {"snapshot-", Worker::kOtherBackground},
    {"admin", Worker::kOtherBackground}};

// Without /proc, every thread counts as asleep in the foreground.
void ReadThreadState(int thread, ThreadSample* sample) {
  std::ifstream file("/proc/self/task/" + std::to_string(thread) + "/stat");
  std::string line;  // "ID (NAME) STATE ..."
  std::getline(file, line);
  const auto has = [&line](const std::string& part) { return line.contains(part); };
  if (has(") R ")) sample->state = ThreadSample::State::kRunning;
  if (has(") D ")) sample->state = ThreadSample::State::kInDiskWait;
  for (const auto& [name, worker] : kBackgroundThreads) {
    if (!has(std::string("(") + name)) continue;
    sample->worker = worker;
    return;
  }
}

}  // namespace

MeteredWork::MeteredWork(WorkKind kind) : kind_(kind) {
  CountWorkSteps(kind, 1);
  if (kind == WorkKind::kRead) CountIoDepth(1);
}

MeteredWork::~MeteredWork() {
  if (kind_ == WorkKind::kRead) CountIoDepth(-1);
  CountWorkSteps(kind_, 1);
}

void MeteredWork::NoteProgress(WorkKind kind) { CountWorkSteps(kind, 2); }

MeteredIo::MeteredIo() { CountIoDepth(1); }

MeteredIo::~MeteredIo() { CountIoDepth(-1); }

MeteredWait::MeteredWait(Worker awaited) { ThisMeteredThread().waits_for = awaited; }

MeteredWait::~MeteredWait() { ThisMeteredThread().waits_for = Worker::kForeground; }

WorkDelays WorkSampler::Sample(std::chrono::milliseconds interval) {
  ThreadSamples samples;
  {
    const std::lock_guard lock(AllMeteredThreads().mutex);
    for (const MeteredThread* thread : AllMeteredThreads().all) {
      ThreadSample& sample = samples[thread->id];
      for (size_t kind = 0; kind < kWorkKinds; ++kind) sample.steps[kind] = thread->steps[kind];
      sample.io_steps = thread->io_steps;
      sample.waits_for = thread->waits_for;
    }
  }
  if (judge_.NeedsStates(samples)) {
    for (auto& [id, sample] : samples) ReadThreadState(id, &sample);
  }
  return judge_.Judge(std::move(samples), interval);
}

}  // namespace raftkv
