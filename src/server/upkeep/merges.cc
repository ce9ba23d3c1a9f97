#include "server/upkeep/merges.h"

#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/etcd_errors.h"
#include "common/log.h"
#include "wal/keys.h"

namespace raftkv::server {
namespace {

constexpr auto kPlanEvery = std::chrono::milliseconds(100);

}  // namespace

void Merges::Start() {
  thread_ = std::jthread([this] {
    pthread_setname_np(pthread_self(), "merge-planner");
    for (std::unique_lock lock(mutex_);; lock.lock()) {
      changed_.wait_for(lock, kPlanEvery,
                        [this] { return std::exchange(has_news_, false) || is_stopped_; });
      if (is_stopped_) return;
      const Results results = std::exchange(results_, {});
      const bool is_requested = request_.has_value();
      lock.unlock();
      Step(results, is_requested);
    }
  });
}

void Merges::Stop() {
  {
    const std::lock_guard lock(mutex_);
    is_stopped_ = true;
  }
  changed_.notify_one();
  thread_ = {};
  for (Lane& lane : lanes_) lane.canceled = true;
  for (Lane& lane : lanes_) lane.thread = {};
  Answer(ErrStopped());
}

void Merges::Step(const Results& results, bool is_requested) {
  const store::AppliedRecord applied = state_->applied();
  facts_.now = std::chrono::steady_clock::now();
  facts_.is_disk_full = space_->level() == DiskSpace::kFull;
  facts_.is_damaged = state_->damaged_reads() > 0;
  facts_.is_requested = is_requested;
  facts_.revision = applied.revision;
  facts_.compact_revision = applied.compact_revision;
  facts_.compacted_to = applied.compacted_to;
  // No merge can free history that is held for watches. But an operator must not wait for those
  // while the disk has room.
  if (!is_requested || facts_.is_disk_full)
    facts_.compacted_to = std::min(facts_.compacted_to, state_->held_history()->oldest());
  facts_.moved_bytes = state_->moved_value_bytes();
  const UpkeepStats log = upkeep_->stats();
  facts_.log_tidyings = log.tidyings;
  facts_.log_start = wal::LogKey(log.tidied_to);
  executor_.Look(&facts_);
  for (size_t lane = 0; lane < results.size(); ++lane) {
    if (results[lane])
      planner_.OnDone(static_cast<store::MergeJob::Lane>(lane), *results[lane], facts_);
  }
  store::MergeOrders orders = planner_.Step(facts_);
  LimitCompaction(orders.compaction_limit);
  // The compaction waits for space, which the held history would keep.
  if (orders.compaction_limit == uint64_t{0}) state_->held_history()->Release();
  if (orders.cancels)
    lanes_[store::MergeJob::kMain].canceled = lanes_[store::MergeJob::kJoin].canceled = true;
  if (const Status status = executor_.Apply(orders.settings); !status.ok())
    LogError("{}", status.message());
  for (store::MergeJob& job : orders.jobs) Begin(std::move(job));
  if (orders.has_rewritten) upkeep_->Tidy();
  if (orders.answer) Answer(*orders.answer);
}

// An unchanged limit is passed on too, because that wakes a compaction that has waited for a flush.
void Merges::LimitCompaction(std::optional<uint64_t> bytes) {
  const bool was_limited = std::exchange(limits_compaction_, bytes.has_value());
  if (bytes) {
    apply_loop_->LimitCompaction([engine = engine_, limit = *bytes] {
      return store::UnflushedBytes(engine, engine->kv().get()) < limit;
    });
  } else if (was_limited) {
    apply_loop_->LimitCompaction(nullptr);
  }
}

void Merges::Begin(store::MergeJob job) {
  Lane* const lane = &lanes_[job.lane];
  lane->canceled = false;
  lane->thread = std::jthread([this, lane, job = std::move(job)] {
    pthread_setname_np(pthread_self(), "merge");
    store::MergeResult result = executor_.Run(job, &lane->canceled);
    if (job.lane != store::MergeJob::kLog) (void)state_->NoteDamage(result.status());
    const std::lock_guard lock(mutex_);
    results_[job.lane] = std::move(result);
    has_news_ = true;
    changed_.notify_one();
  });
}

Status Merges::Defragment(const std::function<bool()>& give_up) {
  std::unique_lock lock(mutex_);
  if (is_stopped_) return ErrStopped();
  if (!request_) answer_ = request_.emplace().get_future();
  const std::shared_future<Status> answer = answer_;
  has_news_ = true;
  lock.unlock();
  changed_.notify_one();
  while (answer.wait_for(kPlanEvery) != std::future_status::ready) {
    if (give_up()) return {Code::kCancelled, "defragmentation goes on without the caller"};
  }
  return answer.get();
}

void Merges::Answer(const Status& status) {
  const std::lock_guard lock(mutex_);
  if (request_) std::exchange(request_, std::nullopt)->set_value(status);
}

}  // namespace raftkv::server
