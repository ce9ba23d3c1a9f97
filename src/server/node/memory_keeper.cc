#include "server/node/memory_keeper.h"

#include <algorithm>
#include <utility>

#include "common/events/events.h"
#include "common/log.h"
#include "server/admission/rooms/lease_room.h"
#include "server/process/memory_limit.h"
#include "store/engine/merge_readahead.h"
#include "store/engine/state_size.h"

namespace raftkv::server {

MemoryBudget FirstMemoryBudget(const ServerOptions& options) {
  (void)HeldMemoryBytes();  // opens its file
  const MemoryPlan plan = options.FirstMemoryPlan();
  return MemoryBudget(plan.limit_bytes, plan.cache_bytes(), HeldMemoryBytes);
}

Status CheckRoomForKeys(uint64_t weight, uint64_t limit_bytes) {
  const uint64_t needed = weight / 5 * 2;  // measured at 256 MiB, and cautious above that
  if (needed <= limit_bytes) return Status::Ok();
  return {Code::kFailedPrecondition,
          "the data has so many versions of keys of 8 KiB or more that merging its tables needs a "
          "memory limit of at least " +
              std::to_string((needed >> 20) + 1) +
              " MiB. Give the member that much, at least until you have deleted such keys, "
              "compacted and defragmented"};
}

MemoryKeeper::MemoryKeeper(const ServerOptions& options, MemoryBudget* budget,
                           store::Engine* engine, store::KvStore* state, Tokens* tokens)
    : options_(options),
      budget_(budget),
      engine_(engine),
      state_(state),
      tokens_(tokens),
      planner_(options.FirstMemoryPlan()),
      system_limit_bytes_(options.system_memory_bytes) {}

void MemoryKeeper::Step(MemoryPlanner::Time now) {
  if (options_.follows_system_memory && now >= next_reading_) {
    next_reading_ = now + std::chrono::seconds(1);
    system_limit_bytes_ = MemoryLimitBytes();
  }
  CountState();
  WeighLongKeys(now);
  // Purged pages cost a fault when they are used again, so purges are rare while memory is spare.
  const uint64_t spare = budget_->SpareBytes();
  const bool purges = spare == 0 || (spare < budget_->limit_bytes() / 8 && now >= next_purge_);
  if (purges) next_purge_ = now + std::chrono::seconds(1);
  ReturnIdleArenasMemory(purges);

  // Two samples must agree, because a burst of calls is over before the caches have made room.
  const uint64_t lasting = budget_->lasting_bytes();
  const MemoryPlan fitting = PlanMemory(options_.memory_flags, system_limit_bytes_,
                                        std::min(lasting, last_lasting_bytes_));
  last_lasting_bytes_ = lasting;
  const bool is_new_plan = planner_.Step(fitting, now);
  // What the cache has given up under one limit says nothing about another.
  if (planner_.plan().limit_bytes != budget_->limit_bytes()) cache_fitter_ = {};
  // A size that the operator has set is kept.
  const uint64_t cache_bytes = options_.memory_flags.block_cache_bytes != 0
                                   ? planner_.plan().block_cache_bytes
                                   : cache_fitter_.Step(planner_.plan(), HeldMemoryBytes(), now);
  const bool is_new_size = std::exchange(block_cache_bytes_, cache_bytes) != cache_bytes;
  if (is_new_plan) {
    CarryOut(planner_.plan());
  } else if (is_new_size) {
    ResizeCaches();
  }
  // This is repeated, because a snapshot brings a new index with the size that the node started with.
  if (has_resized_) state_->FitIndexToEngine();
}

void MemoryKeeper::CountState() {
  if (const auto users = state_->auth(); users != counted_users_.lock()) {
    counted_users_ = users;
    users_bytes_ = users->MemoryBytes();
  }
  budget_->Set(MemoryBudget::kUsers, users_bytes_);
  budget_->Set(MemoryBudget::kLeases, state_->applied().leases * kLeaseMemoryBytes);
  budget_->Set(MemoryBudget::kTokens, tokens_->memory_bytes());
  tokens_->LimitMemory(budget_->LastingShare(MemoryBudget::kTokens));
}

// This looks at every table, so it is rare unless clients put long keys at this member.
void MemoryKeeper::WeighLongKeys(MemoryPlanner::Time now) {
  if (is_weighing_) return;
  const uint64_t counted = budget_->used(MemoryBudget::kLongKeys);
  const uint64_t refusals = budget_->refusals().count(Limit::kKeyMemory);
  const bool is_asked = counted != long_key_weight_ || refusals != key_refusals_;
  if (weighed_at_ && now < *weighed_at_ + std::chrono::seconds(is_asked ? 1 : 60)) return;
  weighed_at_ = now;
  key_refusals_ = refusals;
  is_weighing_ = true;
  resizer_.Post([this, counted] {
    long_key_weight_ = store::MeasureState(engine_).long_key_weight;
    const Status room = CheckRoomForKeys(long_key_weight_, budget_->limit_bytes());
    if (std::exchange(has_room_for_keys_, room.ok()) && !room.ok()) {
      LogEvent(EventKind::kProcess, LogLevel::kWarning, "this member would not start again: {}",
               room.message());
    }
    // What was admitted meanwhile stays counted.
    budget_->Add(MemoryBudget::kLongKeys, static_cast<int64_t>(long_key_weight_ - counted));
    is_weighing_ = false;
  });
}

void MemoryKeeper::ResizeCaches() {
  engine_->ResizeCaches(block_cache_bytes_, budget_->ForBuffer(store::kScanBuffersBytes));
  has_resized_ = true;
}

void MemoryKeeper::CarryOut(const MemoryPlan& plan) {
  if (plan.limit_bytes != budget_->limit_bytes()) {
    LogEvent(EventKind::kProcess, LogLevel::kInfo,
             "the memory limit is now {} MiB; using --block-cache-bytes={} --memtable-bytes={}",
             plan.limit_bytes >> 20, plan.block_cache_bytes, plan.memtable_bytes);
    ReturnFreeMemorySoon(plan.limit_bytes);
  }
  budget_->SetLimit(plan.limit_bytes, plan.cache_bytes(), plan.lasting_bytes);
  tokens_->LimitMemory(budget_->LastingShare(MemoryBudget::kTokens));
  ResizeCaches();
  resizer_.Post([this, plan] {
    for (const Status& resized :
         {store::FitMergeReadahead(engine_),
          engine_->ResizeMemtables(plan.memtable_bytes, plan.log_memtable_bytes)}) {
      if (!resized.ok()) LogWarning("{}", resized.message());
    }
  });
}

}  // namespace raftkv::server
