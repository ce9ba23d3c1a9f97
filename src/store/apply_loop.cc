#include "store/apply_loop.h"

#include <algorithm>
#include <chrono>
#include <ctime>
#include <iterator>
#include <limits>
#include <optional>
#include <string>

#include <pthread.h>

#include "common/check.h"
#include "common/progress/work_meter.h"
#include "store/compaction_pacer.h"
#include "store/records/command.h"

namespace raftkv::store {
namespace {

using Clock = std::chrono::steady_clock;

// Returns the CPU time that the calling thread has used, in microseconds.
uint64_t CpuUs() {
  timespec used{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
  return static_cast<uint64_t>(used.tv_sec) * 1'000'000 +
         static_cast<uint64_t>(used.tv_nsec) / 1000;
}

bool IsExpiry(const Entry& entry) {
  return entry.kind == EntryKind::kCommand &&
         HasCommandType(entry.bytes(), CommandType::kLeaseExpire);
}

}  // namespace

// The mailbox has no bound of its own: what is committed must be applied, and the core caps what is
// in flight.
ApplyLoop::ApplyLoop(KvStore* store, const ApplyLoopOptions& options, OnApplied on_applied)
    : store_(store),
      options_(options),
      on_applied_(std::move(on_applied)),
      mailbox_(std::numeric_limits<size_t>::max()),
      applied_index_(store->applied().position.index.value()),
      time_ms_(store->applied().time_ms),
      thread_([this] { Run(); }) {}

ApplyLoop::~ApplyLoop() { Stop(); }

void ApplyLoop::Submit(ApplyBatch batch) {
  if (!batch.waiters.empty()) {
    const Clock::time_point now = Clock::now();
    const std::lock_guard lock(callbacks_mutex_);
    for (auto& waiter : batch.waiters) callbacks_.push_back({std::move(waiter.second), now});
  }
  RAFTKV_CHECK(mailbox_.Push(std::move(batch)), "entries were submitted to a stopped apply loop");
}

void ApplyLoop::AbandonWaiters(const Status& status) {
  std::unique_lock lock(callbacks_mutex_);
  const auto abandoned = std::exchange(callbacks_, std::deque<Waiter>(callbacks_.size()));
  lock.unlock();
  for (const Waiter& waiter : abandoned) {
    ApplyResult result;
    result.status = status;
    waiter.Answer(std::move(result));
  }
}

ApplyLoop::Waiter ApplyLoop::TakeWaiter() {
  const std::lock_guard lock(callbacks_mutex_);
  Waiter waiter = std::move(callbacks_.front());
  callbacks_.pop_front();
  return waiter;
}

void ApplyLoop::SwitchTo(uint64_t staged_id, Index index) {
  RAFTKV_CHECK(mailbox_.Push(Task([=, this] { CarryOutSwitch(staged_id, index); })),
               "a snapshot was installed in a stopped apply loop");
}

void ApplyLoop::WhenCompacted(int64_t revision, std::function<void(bool compacted)> done) {
  // Push takes its argument even when it fails, so the task gets a copy of the callback.
  Task wait = [this, revision, done]() mutable {
    compacted_waiters_.emplace(revision, std::move(done));
  };
  if (!mailbox_.Push(std::move(wait))) done(false);
}

void ApplyLoop::LimitCompaction(std::function<bool()> has_room) {
  (void)mailbox_.Push(Task([this, limit = std::move(has_room)] { has_room_ = limit; }));
}

void ApplyLoop::Stop() {
  mailbox_.Close();
  std::lock_guard lock(stop_mutex_);
  if (thread_.joinable()) thread_.join();
}

size_t ApplyLoop::queue_depth() const { return mailbox_.size(); }

void ApplyLoop::Run() {
  pthread_setname_np(pthread_self(), "apply");
  std::vector<Item> items;
  CompactionPacer pacer(options_.compact_step_versions);
  for (;;) {
    std::optional<Clock::time_point> wake_at;
    if (CompactionPending()) wake_at = pacer.next_step();
    const bool open = mailbox_.Drain(&items, wake_at);
    const MeteredWork work(WorkKind::kApply);
    for (Item& item : items) {
      if (auto* batch = std::get_if<ApplyBatch>(&item)) {
        TakeBatch(std::move(*batch));
      } else {
        std::get<Task>(item)();
      }
    }
    ApplyPending();
    if (!open) break;
    // One step, however much there was to apply: compaction must not starve, nor hold up writes.
    if (CompactionPending()) {
      const Clock::time_point now = Clock::now();
      const KeyWrites writes = store_->key_writes();
      pacer.OnWrites(writes.puts + writes.deletes, now);
      // A client or a defragmentation waits for the compaction, or the disk is nearly full.
      if (!compacted_waiters_.empty() || has_room_) pacer.Hurry();
      if (now >= pacer.next_step()) {
        const int64_t before = store_->applied().compacted_to;
        store_->CompactStep(pacer.StepVersions(now));
        const auto revisions = static_cast<size_t>(store_->applied().compacted_to - before);
        pacer.OnStep(now, Clock::now(), revisions);
      }
    }
    AnswerWaiters();
  }
  AnswerWaiters();
  FailWaiters();
}

// Adds a batch to what waits, and applies when that is large enough.
void ApplyLoop::TakeBatch(ApplyBatch batch) {
  size_t waiter = 0;
  for (size_t i = 0; i < batch.entries.size(); ++i) {
    // An expiry is applied alone, so that its cost is known and earlier writes don't wait for it.
    const bool is_expiry = IsExpiry(batch.entries[i]);
    if (is_expiry) ApplyPending();
    const bool is_awaited = waiter < batch.waiters.size() && batch.waiters[waiter].first == i;
    if (is_awaited) ++waiter;
    awaited_.push_back(is_awaited);
    pending_bytes_ += EntryBytes(batch.entries[i]);
    pending_.push_back(std::move(batch.entries[i]));
    if (is_expiry || pending_.size() >= options_.batch_entries_max ||
        pending_bytes_ >= options_.batch_bytes_max) {
      ApplyPending();
    }
  }
  RAFTKV_CHECK(waiter == batch.waiters.size(), "a waiter for an entry that is not in its batch");
}

void ApplyLoop::ApplyPending() {
  if (pending_.empty()) return;
  if (options_.before_batch) options_.before_batch(pending_.back().position());
  results_.resize(pending_.size());
  for (size_t next = 0; next < pending_.size();) next = ApplySome(next);
  pending_.clear();
  awaited_.clear();
  pending_bytes_ = 0;
  results_.clear();
  AnswerWaiters();
}

// Applies one RocksDB batch of the pending entries. Returns the position after its last one.
size_t ApplyLoop::ApplySome(size_t first) {
  const Clock::time_point start = Clock::now();
  const uint64_t cpu_start = CpuUs();
  const size_t end = store_->ApplySome(pending_, first, awaited_, &results_);
  const uint64_t cpu_us = CpuUs() - cpu_start;
  apply_cpu_us_.fetch_add(cpu_us, std::memory_order_relaxed);
  if (IsExpiry(pending_[first])) last_expiry_cpu_us_ = cpu_us;
  const Index last = pending_[end - 1].index;
  // Before any callback: who hears that an entry is applied may ask for it at once.
  time_ms_.store(store_->applied().time_ms);
  applied_index_.store(last.value());
  MeteredWork::NoteProgress(WorkKind::kApply);
  const auto took = std::chrono::duration_cast<std::chrono::microseconds>(Clock::now() - start);
  for (size_t i = first; i < end; ++i) {
    if (awaited_[i]) TakeWaiter().Answer(std::move(results_[i]));
  }
  // The next batch may have large answers too.
  if (end < pending_.size()) {
    for (size_t i = first; i < end; ++i) results_[i] = {};
  }
  if (on_applied_) on_applied_(last, static_cast<uint64_t>(took.count()));
  return end;
}

// A waiter for a compaction gets its answer from the new state as well: its compact revision is no
// lower than the one that was waited for, and the walk towards it goes on there.
void ApplyLoop::CarryOutSwitch(uint64_t staged_id, Index index) {
  ApplyPending();  // what was submitted before; its waiters want their results
  const Clock::time_point start = Clock::now();
  store_->SwitchTo(staged_id);
  const AppliedRecord state = store_->applied();
  const Index applied = state.position.index;
  RAFTKV_CHECK(applied == index, "the snapshot of index " + std::to_string(index.value()) +
                                     " turned out to be of index " +
                                     std::to_string(applied.value()));
  time_ms_.store(state.time_ms);
  applied_index_.store(applied.value());
  const auto took = std::chrono::duration_cast<std::chrono::microseconds>(Clock::now() - start);
  if (on_applied_) on_applied_(applied, static_cast<uint64_t>(took.count()));
  AnswerWaiters();
}

void ApplyLoop::AnswerWaiters() {
  if (compacted_waiters_.empty()) return;
  const int64_t compacted_to = store_->applied().compacted_to;
  while (!compacted_waiters_.empty() && compacted_waiters_.begin()->first <= compacted_to) {
    auto done = std::move(compacted_waiters_.extract(compacted_waiters_.begin()).mapped());
    done(true);
  }
}

void ApplyLoop::FailWaiters() {
  for (auto& [revision, done] : compacted_waiters_) done(false);
  compacted_waiters_.clear();
}

bool ApplyLoop::CompactionPending() const {
  const AppliedRecord applied = store_->applied();
  return applied.compacted_to < applied.compact_revision && (!has_room_ || has_room_());
}

}  // namespace raftkv::store
