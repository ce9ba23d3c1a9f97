// Keeps the work that a node has given to its WorkerPools and to its event loop, until the simulator
// runs it.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <string_view>

#include "common/rng.h"
#include "sim/machine/coroutine.h"

namespace raftkv::sim {

class SimEnv;

class SimWorkers {
 public:
  enum Kind : uint8_t {
    kLoop,     // runs in order
    kReaders,  // runs in any order
    kSlow,     // the same, but takes long: reading history, counting for a quota, sending a list
    kPausing,  // runs on a thread of its own, because it pauses in the middle
    kKinds
  };

  // Takes the work that is posted within a Scope of `env`, for as long as this object lives.
  SimWorkers(SimEnv* env, uint64_t seed);
  // All work of kPausing must have ended. Other work is dropped.
  ~SimWorkers();

  static Kind KindOf(std::string_view pool);
  void Post(Kind kind, std::move_only_function<void()> work);
  bool Has(Kind kind) const;
  // Runs some work of this kind. Throws what the work throws.
  void Run(Kind kind);
  void Drop(Kind kind);

  // Returns whether the calling thread does work of kPausing. Only such a thread may call Pause.
  static bool CanPause();
  static void Pause();

 private:
  void ResumeThreads();

  SimEnv* const env_;
  Rng rng_;
  std::array<std::deque<std::move_only_function<void()>>, kKinds> queues_;
  std::list<Coroutine> threads_;
};

}  // namespace raftkv::sim
