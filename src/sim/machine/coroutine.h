// Runs a function that can pause in the middle.
#pragma once

#include <semaphore.h>

#include <exception>
#include <functional>
#include <thread>

#include "sim/machine/env.h"

namespace raftkv::sim {

// The function has a thread of its own, but that runs only while the simulator's thread waits in
// Resume. So a seed still determines the order of everything.
class Coroutine {
 public:
  // `run` begins at the first Resume, within a Scope of `env`.
  Coroutine(SimEnv* env, std::move_only_function<void()> run);
  // The function must have ended.
  ~Coroutine();
  Coroutine(const Coroutine&) = delete;
  Coroutine& operator=(const Coroutine&) = delete;

  // Runs the function until it pauses or ends. Throws what it throws.
  void Resume();
  // Returns at the next Resume. Only the function may call this.
  void Pause();
  bool has_ended() const { return has_ended_; }

 private:
  // These are no condition variables, because seams.cc replaces waiting on those.
  sem_t resumed_;
  sem_t paused_;
  bool has_ended_ = false;
  std::exception_ptr thrown_;
  std::thread thread_;
};

}  // namespace raftkv::sim
