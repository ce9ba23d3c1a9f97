// Carries out the memory plan (common/machine/memory_plan.h) of a running node: reads the limit,
// counts the state that clients have made, and resizes the budget and the caches.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>

#include "common/machine/memory_plan.h"
#include "common/worker_pool.h"
#include "server/admission/rooms/memory_budget.h"
#include "server/auth/tokens.h"
#include "server/config/options.h"
#include "server/node/cache_fitter.h"
#include "store/engine/engine.h"
#include "store/kv_store.h"

namespace raftkv::server {

// Returns the budget that a node starts with.
MemoryBudget FirstMemoryBudget(const ServerOptions& options);

// Returns an error if stored long keys of this weight are more than a member can merge within
// `limit_bytes`. Puts stop well before that, but a restore or a lower limit can leave it with any amount.
Status CheckRoomForKeys(uint64_t weight, uint64_t limit_bytes);

class MemoryKeeper {
 public:
  // All arguments must outlive this object.
  MemoryKeeper(const ServerOptions& options, MemoryBudget* budget, store::Engine* engine,
               store::KvStore* state, Tokens* tokens);

  // Call it several times a second, on one thread. It does not wait for the disk.
  void Step(MemoryPlanner::Time now);
  // Waits for a change of the memtables. Call it after the last Step.
  void Stop() { resizer_.Stop(); }

 private:
  void CountState();
  void WeighLongKeys(MemoryPlanner::Time now);
  void CarryOut(const MemoryPlan& plan);
  void ResizeCaches();

  const ServerOptions& options_;
  MemoryBudget* const budget_;
  store::Engine* const engine_;
  store::KvStore* const state_;
  Tokens* const tokens_;
  MemoryPlanner planner_;
  CacheFitter cache_fitter_;
  uint64_t block_cache_bytes_ = planner_.plan().block_cache_bytes;
  uint64_t system_limit_bytes_;
  MemoryPlanner::Time next_reading_;
  MemoryPlanner::Time next_purge_;
  std::weak_ptr<const store::AuthState> counted_users_;
  uint64_t users_bytes_ = 0;
  uint64_t last_lasting_bytes_ = 0;
  bool has_resized_ = false;
  std::optional<MemoryPlanner::Time> weighed_at_;
  uint64_t key_refusals_ = 0;      // up to then
  uint64_t long_key_weight_ = 0;   // belongs to `resizer_` while `is_weighing_`
  bool has_room_for_keys_ = true;  // and so does this
  std::atomic<bool> is_weighing_{false};
  WorkerPool resizer_{1, "memtables"};
};

}  // namespace raftkv::server
