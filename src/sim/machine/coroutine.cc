#include "sim/machine/coroutine.h"

#include <utility>

#include "sim/machine/seams.h"

namespace raftkv::sim {
namespace {

void AwaitPost(sem_t* semaphore) {
  while (sem_wait(semaphore) != 0) {
    // A signal has interrupted the wait.
  }
}

}  // namespace

Coroutine::Coroutine(SimEnv* env, std::move_only_function<void()> run) {
  sem_init(&resumed_, 0, 0);
  sem_init(&paused_, 0, 0);
  // Within a Scope, seams.cc would run the new thread's function at once, on this thread.
  const SimEnv::Scope outside(nullptr);
  thread_ = std::thread([this, env, run = std::move(run)]() mutable {
    AwaitPost(&resumed_);
    SeedRocksDb(1);  // or it would take the thread's id
    try {
      const SimEnv::Scope scope(env);
      run();
    } catch (...) {
      thrown_ = std::current_exception();
    }
    has_ended_ = true;
    sem_post(&paused_);
  });
}

Coroutine::~Coroutine() {
  sem_destroy(&resumed_);
  sem_destroy(&paused_);
}

void Coroutine::Resume() {
  sem_post(&resumed_);
  AwaitPost(&paused_);
  if (!has_ended_) return;
  thread_.join();  // RocksDB cleans up when a thread ends
  if (thrown_) std::rethrow_exception(thrown_);
}

void Coroutine::Pause() {
  sem_post(&paused_);
  AwaitPost(&resumed_);
}

}  // namespace raftkv::sim
