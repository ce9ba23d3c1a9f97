#include "sim/machine/workers.h"

#include <utility>

#include "sim/machine/env.h"

namespace raftkv::sim {
namespace {

// Is set by whoever resumes a thread, which is then the only one that runs.
Coroutine* resumed = nullptr;

}  // namespace

SimWorkers::SimWorkers(SimEnv* env, uint64_t seed) : env_(env), rng_(seed) { env->workers = this; }

SimWorkers::~SimWorkers() { env_->workers = nullptr; }

SimWorkers::Kind SimWorkers::KindOf(std::string_view pool) {
  if (pool == "scanner" || pool == "quota-pauses") return kPausing;
  if (pool == "history" || pool == "quota-counts") return kSlow;
  return pool == "local-events" ? kLoop : kReaders;
}

void SimWorkers::Post(Kind kind, std::move_only_function<void()> work) {
  queues_[kind].push_back(std::move(work));
}

bool SimWorkers::Has(Kind kind) const {
  return !queues_[kind].empty() || (kind == kPausing && !threads_.empty());
}

void SimWorkers::Run(Kind kind) {
  if (kind == kPausing) return ResumeThreads();
  auto& queue = queues_[kind];
  for (size_t count = kind == kSlow ? 1 : queue.size(); count > 0 && !queue.empty(); --count) {
    const auto next =
        queue.begin() + (kind == kLoop ? 0 : static_cast<ptrdiff_t>(rng_.Below(queue.size())));
    std::move_only_function<void()> work = std::move(*next);
    queue.erase(next);
    work();
  }
}

void SimWorkers::Drop(Kind kind) {
  // What is destroyed with the work may post more.
  while (!queues_[kind].empty()) std::exchange(queues_[kind], {});
}

// A thread that waits for a condition looks at it again, as after a spurious wake-up.
void SimWorkers::ResumeThreads() {
  for (std::move_only_function<void()>& work : std::exchange(queues_[kPausing], {}))
    threads_.emplace_back(env_, std::move(work));
  const auto forget_ended = [this] {
    resumed = nullptr;
    threads_.remove_if([](const Coroutine& thread) { return thread.has_ended(); });
  };
  try {
    for (Coroutine& thread : threads_) {
      resumed = &thread;
      if (rng_.Percent(70)) thread.Resume();
    }
  } catch (...) {
    forget_ended();
    throw;
  }
  forget_ended();
}

bool SimWorkers::CanPause() { return SimEnv::Current() != nullptr && resumed != nullptr; }

void SimWorkers::Pause() { resumed->Pause(); }

}  // namespace raftkv::sim
