#include "server/upkeep/merges.h"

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

Merges::Merges(const store::MergeOptions& options, LocalMember* member, Executor* executor,
               const SpaceWatch* space, Upkeep* upkeep)
    : member_(member),
      threads_(executor),
      state_(member->state()),
      space_(space),
      upkeep_(upkeep),
      planner_(options),
      executor_(member->engine()),
      planning_(executor->NewLane("merge-planner")) {
  for (JobLane& lane : lanes_) lane.thread = executor->NewLane("merge");
  LimitCompaction(0);  // until the first step knows how full the disk is
}

void Merges::Start() {
  planning_->Repeat(kPlanEvery, [this] { Step(); }, [this] { return has_news_.load(); });
}

void Merges::Cancel() {
  {
    const MutexLock lock(&mutex_);
    is_stopped_ = true;
  }
  planning_->Stop();
  for (JobLane& lane : lanes_) lane.canceled = true;
  Answer(ErrStopped());
}

void Merges::Stop() {
  Cancel();
  for (const JobLane& lane : lanes_) lane.thread->Stop();
}

void Merges::Step() {
  Results results;
  {
    const MutexLock lock(&mutex_);
    has_news_ = false;
    results.swap(results_);
    facts_.is_requested = request_.has_value();
  }
  if (!state_->NoteDamage(executor_.TakeDamage()).ok())
    LogWarning("the tables of the applied state are not merged until this member is healed");
  const store::AppliedRecord applied = state_->applied();
  facts_.now = threads_->Now();
  facts_.is_disk_full = space_->level() == DiskSpace::kFull;
  facts_.is_damaged = state_->damaged_reads() > 0;
  facts_.revision = applied.revision;
  facts_.compact_revision = applied.compact_revision;
  facts_.compacted_to = applied.compacted_to;
  // No merge can free history that is held for watches. But an operator must not wait for those
  // while the disk has room.
  if (!facts_.is_requested || facts_.is_disk_full)
    facts_.compacted_to = std::min(facts_.compacted_to, state_->held_history()->oldest());
  const UpkeepStats log = upkeep_->stats();
  facts_.log_tidyings = log.tidyings;
  facts_.log_start = wal::LogKey(log.tidied_to);
  executor_.Look(&facts_);
  for (size_t lane = 0; lane < results.size(); ++lane) {
    if (results[lane])
      planner_.OnDone(static_cast<store::MergeJob::Lane>(lane), *results[lane], facts_);
  }
  store::MergeOrders orders = planner_.Step(facts_);
  // A defragmentation waits for the compaction, which makes no pauses while it has any limit.
  if (facts_.is_requested && !orders.compaction_limit) orders.compaction_limit = UINT64_MAX;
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
    member_->LimitCompaction([engine = member_->engine(), limit = *bytes] {
      return store::UnflushedBytes(engine, engine->kv().get()) < limit;
    });
  } else if (was_limited) {
    member_->LimitCompaction(nullptr);
  }
}

void Merges::Begin(store::MergeJob job) {
  JobLane* const lane = &lanes_[job.lane];
  lane->canceled = false;
  lane->thread->Post([this, lane, job = std::move(job)] {
    store::MergeResult result = executor_.Run(job, &lane->canceled);
    if (job.lane != store::MergeJob::kLog) (void)state_->NoteDamage(result.status());
    const MutexLock lock(&mutex_);
    results_[job.lane] = std::move(result);
    has_news_ = true;
    threads_->Notify();
  });
}

Status Merges::Defragment(const std::function<bool()>& give_up) {
  Reply<Status> reply(threads_);
  {
    const MutexLock lock(&mutex_);
    if (is_stopped_) return ErrStopped();
    request_ = reply = request_.value_or(reply);
    has_news_ = true;
  }
  threads_->Notify();
  do {
    if (const std::optional<Status> result = reply.Wait(kPlanEvery)) return *result;
  } while (!give_up());
  return {Code::kCancelled, "defragmentation goes on without the caller"};
}

void Merges::Answer(const Status& status) {
  const MutexLock lock(&mutex_);
  if (request_) (*request_)(status);
  request_.reset();
}

}  // namespace raftkv::server
