#include "server/api/read_lanes.h"

#include <algorithm>
#include <string>

#include "common/etcd_errors.h"
#include "common/machine/thresholds.h"

namespace raftkv::server {
namespace {

constexpr uint64_t kBuffersFromBytes = uint64_t{4} << 30;

Status ErrBeyondMemory(uint64_t limit_bytes) {
  return {Code::kResourceExhausted,
          "raftkv: the answer does not fit this member's memory limit of " +
              std::to_string(limit_bytes >> 20) +
              " MiB; read in parts, with a limit, or give it more memory or free disk space"};
}

}  // namespace

Status ReadLanes::CheckWanted(const Job& job) const {
  if (is_stopping_.load(std::memory_order_relaxed)) return ErrStopped();
  if (job.origin.has_left()) return store::ErrReadCancelled();
  return Status::Ok();
}

// Sorting takes twice as much again, so together they stay below ScanLimits::answer_bytes_max.
void ReadLanes::Prepare(store::EncodedKeys* encoded) const {
  encoded->Clear();
  // Unused buffers are not in the budget, so only a large limit has room for them.
  encoded->UseBuffersOf(memory_->limit_bytes() >= kBuffersFromBytes ? buffers_.get() : nullptr);
  if (spill_ != nullptr) encoded->SpillTo(spill_, Threshold(memory_->pool_bytes() / 4, 64));
}

// Answers that clients read slowly would otherwise fill the memory, and stop everybody's scans.
void ReadLanes::SpillIfCrowded(const Job& job) const {
  if (job.keys == nullptr || spill_ == nullptr) return;
  // The pool may be free while RocksDB has taken the memory behind it.
  const bool lacks_room = memory_->SpareBytes() < memory_->pool_bytes() / 4;
  const std::lock_guard lock(mutex_);
  if (!scheduler_.is_crowded() && !lacks_room) return;
  // The files are scarce too. The last ones are for answers that are too large for the memory.
  const int eighths = scheduler_.MayBorrowSlice(job.origin.holder) ? 7 : 5;
  if (spill_->files() < SpillSpace::kFilesMax / 8 * eighths) job.keys->SpillAtOnce();
}

void ReadLanes::CountTooLarge(Holder holder) {
  memory_->refusals().Note(Limit::kResponseMemory, holder.client);
  const std::lock_guard lock(mutex_);
  ++too_large_;
  last_too_large_s_ = std::chrono::system_clock::to_time_t(std::chrono::system_clock::now());
}

void ReadLanes::Run(Job job) {
  EnterPhase(job.origin.trace, Phase::kQueue);
  if (job.is_large) return AddScan(std::move(job));
  {
    const std::lock_guard lock(tries_mutex_);
    const Holder holder = job.origin.holder;
    untried_.Push(holder, /*cost=*/1, std::move(job));
  }
  tries_->Post([this] { Try(TakeNextTry()); });
}

void ReadLanes::Run(const ReadOrigin& origin, bool is_large,
                    std::function<Status(const store::MayGoOn&)> work,
                    std::function<void(const Status&)> done) {
  const auto result = std::make_shared<Status>();
  Run({.origin = origin,
       .is_large = is_large,
       .read = [result, work = std::move(work)](const store::MayGoOn& may_go_on) -> size_t {
         *result = work(may_go_on);
         return 0;
       },
       .done = [result, done = std::move(done)](
                   const Status& status,
                   const auto& /*memory*/) { done(status.ok() ? *result : status); }});
}

// --- Tries ------------------------------------------------------------------------------------

ReadLanes::Job ReadLanes::TakeNextTry() {
  const std::lock_guard lock(tries_mutex_);
  return untried_.Pop();
}

void ReadLanes::Try(Job job) {
  if (const Status wanted = CheckWanted(job); !wanted.ok()) return job.done(wanted, nullptr);
  EnterPhase(job.origin.trace, Phase::kRead);
  job.read([this, &job](const store::ScanWork& work) {
    // The keys themselves may be long, and only `kept` counts them.
    constexpr size_t kSmallKeptMax = 4 * kSmallBytesMax;
    if (work.keys > limits_.try_keys || work.bytes > kSmallBytesMax || work.kept > kSmallKeptMax) {
      job.is_large = true;
    }
    return !job.is_large;
  });
  if (job.is_large) return AddScan(std::move(job));
  job.done(Status::Ok(), nullptr);
}

// --- Scans ------------------------------------------------------------------------------------

void ReadLanes::AddScan(Job job) {
  EnterPhase(job.origin.trace, Phase::kQueue);
  std::unique_lock lock(mutex_);
  const Status wanted = CheckWanted(job);
  const StatusOr<ScanId> id =
      wanted.ok() ? scheduler_.Add(job.origin.holder, !job.origin.continues_scan) : wanted;
  if (id.ok()) {
    scans_[*id].job = std::move(job);
    GiveTurns();
    return;
  }
  if (wanted.ok()) memory_->refusals().Note(Limit::kScans, scheduler_.Culprit());
  lock.unlock();
  job.done(id.status(), nullptr);
}

void ReadLanes::CancelUnwanted() {
  // Stop has cancelled all, and `tries_` may run nothing after it.
  if (is_stopping_) return;
  for (auto it = scans_.begin(); it != scans_.end();) {
    Job& job = it->second.job;
    if (!job.origin.has_left() || !scheduler_.Cancel(it->first)) {
      ++it;
      continue;
    }
    // `done` may start another read, so it must not run under the mutex.
    tries_->Post(
        [status = CheckWanted(job), done = std::move(job.done)] { done(status, nullptr); });
    it = scans_.erase(it);
  }
}

void ReadLanes::GiveTurns() {
  const auto held =
      static_cast<int64_t>(scheduler_.stats().gathered_bytes + scheduler_.stats().unsent_bytes);
  memory_->Add(MemoryBudget::kScans, held - std::exchange(counted_bytes_, held));
  // The others can always have a part of the pool, so a scan must not wait for that part.
  const size_t room = memory_->RoomFor(MemoryBudget::kScans) + memory_->pool_bytes() / 4;
  size_t lent = memory_->pool_bytes() - std::min<size_t>(memory_->pool_bytes(), room);
  if (lent > 0) lent -= std::min<size_t>(lent, memory_->SpareBytes());
  scheduler_.SetLimits(FitScansTo(*memory_, limits_));
  scheduler_.SetLent(lent);
  while (const std::optional<ScanId> id = scheduler_.NextTurn()) {
    Scan* const scan = &scans_.at(*id);
    last_turn_at_ = Clock::now();
    if (scan->thread == nullptr) {
      scan->thread = std::make_unique<ScanThread>();
      threads_.Post([this, id, scan] { Work(*id, scan); });
    } else {
      scan->thread->turn = id;
      scan->thread->wake.notify_one();
    }
  }
}

void ReadLanes::Work(ScanId id, Scan* scan) {
  const bool is_done = RunScan(scan->thread.get(), id, scan);
  const std::lock_guard lock(mutex_);
  if (is_done) {
    scheduler_.End(id);
    scans_.erase(id);
  } else {
    scan->thread = nullptr;
    scheduler_.Requeue(id);
  }
  scan_ended_.notify_all();
  CancelUnwanted();
  GiveTurns();
}

// This counts the copies that the answer will need.
size_t ReadLanes::MemoryOf(const Job& job, const store::ScanWork& work) const {
  constexpr size_t kCopiesForGrpc = 2;
  constexpr size_t kCopiesForJson = 5;
  const store::EncodedKeys* const encoded = job.keys;
  if (encoded != nullptr && encoded->memory_bytes() > 0) return encoded->memory_bytes();
  return work.kept * (job.origin.is_grpc ? kCopiesForGrpc : kCopiesForJson);
}

// Returns false if the scan has to begin again later. It has the turn before and after.
bool ReadLanes::RunScan(ScanThread* self, ScanId id, Scan* scan) {
  const Job& job = scan->job;
  SliceMeter meter(limits_);
  Status wanted = CheckWanted(job);
  bool has_place = true;
  bool has_begun = false;
  const auto may_go_on = [&](const store::ScanWork& work) {
    if (!std::exchange(has_begun, true)) SpillIfCrowded(job);
    if (has_place && wanted.ok() && meter.EndsSlice(work)) {
      SpillIfCrowded(job);
      const size_t bytes = MemoryOf(job, work);
      // An answer that can't go to a file, as on a full disk, may borrow memory that is free.
      const bool may_borrow = job.keys == nullptr || !job.keys->has_spilled();
      const bool fits =
          bytes <= FitScansTo(*memory_, limits_).answer_bytes_max ||
          (may_borrow && bytes - std::min<size_t>(bytes, work.kept) < memory_->SpareBytes());
      EnterPhase(job.origin.trace, Phase::kQueue);
      if (fits) has_place = Pause(self, id, bytes);
      WorkerPool::BetweenSteps();
      if (has_place) EnterPhase(job.origin.trace, Phase::kRead);
      wanted = fits ? CheckWanted(job) : ErrBeyondMemory(memory_->limit_bytes());
      if (self->has_given_up) wanted = ErrTooManyRequests();
      if (!fits) {
        CountTooLarge(job.origin.holder);
      } else if (self->has_given_up) {
        const std::lock_guard counting(mutex_);
        ++too_large_;
        memory_->refusals().Note(Limit::kScans, memory_->Culprit(scheduler_.Culprit()));
      }
    }
    return has_place && wanted.ok();
  };
  EnterPhase(job.origin.trace, Phase::kRead);
  const size_t answer_bytes = wanted.ok() ? job.read(may_go_on) : 0;
  if (wanted.ok()) wanted = CheckWanted(job);
  if (!has_place && wanted.ok()) return false;

  std::unique_lock lock(mutex_);
  // The job points into its call, which `done` ends. So CancelUnwanted must not see it any more.
  const Job ended = std::exchange(scan->job, {});
  std::shared_ptr<UnsentAnswer> token =
      CountAnswer(id, ended.origin.holder, wanted.ok() ? answer_bytes : 0);
  lock.unlock();
  // This encodes the answer, which is large work too. So it is part of the last slice.
  ended.done(wanted, std::move(token));
  return true;
}

// Waits for the scan's next turn. Returns false at once if the scan has to give up its place.
bool ReadLanes::Pause(ScanThread* self, ScanId id, size_t gathered_bytes) {
  std::unique_lock lock(mutex_);
  if (!scheduler_.EndSlice(id, gathered_bytes)) return false;
  self->turn.reset();
  CancelUnwanted();
  GiveTurns();
  // Writes and connections don't tell when they free memory.
  constexpr std::chrono::milliseconds kLookAgain(100);
  // A client that has stopped reading may keep its memory for ever.
  constexpr int kLooksMax = 100;
  int looks = 0;
  while (!self->wake.wait_for(lock, kLookAgain, [self] { return self->turn.has_value(); })) {
    if (scheduler_.WaitsForOtherWork(id) && ++looks == kLooksMax) {
      self->has_given_up = true;
      scheduler_.Cancel(id);
    }
    CancelUnwanted();
    GiveTurns();
  }
  return true;
}

class ReadLanes::CountedAnswer final : public UnsentAnswer {
 public:
  CountedAnswer(ReadLanes* lanes, Holder holder, size_t bytes)
      : lanes_(lanes), holder_(holder), bytes_(bytes) {}
  ~CountedAnswer() override { CountedAnswer::Release(SIZE_MAX); }

  void Release(size_t bytes) override {
    const std::lock_guard lock(lanes_->mutex_);
    const size_t released = std::min(bytes, bytes_);
    bytes_ -= released;
    lanes_->scheduler_.OnSent(holder_, released);
    lanes_->GiveTurns();
  }

 private:
  ReadLanes* const lanes_;
  const Holder holder_;
  size_t bytes_;  // that still count; guarded by the mutex of `lanes_`
};

std::shared_ptr<UnsentAnswer> ReadLanes::CountAnswer(ScanId id, Holder holder, size_t bytes) {
  scheduler_.OnAnswer(id, bytes);
  return std::make_shared<CountedAnswer>(this, holder, bytes);
}

void ReadLanes::EndAbandonedScans() {
  const std::lock_guard lock(mutex_);
  CancelUnwanted();
  GiveTurns();
}

Status ReadLanes::CheckProgress(Clock::time_point now) const {
  const std::lock_guard lock(mutex_);
  if (scheduler_.stats().running == 0 || now - last_turn_at_ < kStuckAfter) return Status::Ok();
  return {Code::kUnavailable,
          "large reads have made no progress for " + std::to_string(kStuckAfter.count()) + " s"};
}

ScanStats ReadLanes::stats() const {
  const std::lock_guard lock(mutex_);
  ScanStats stats = scheduler_.stats();
  stats.refused += too_large_;
  stats.last_too_large_s = last_too_large_s_;
  stats.spilled_bytes = spill_ != nullptr ? spill_->used_bytes() : 0;
  return stats;
}

void ReadLanes::Stop() {
  std::unique_lock lock(mutex_);
  if (is_stopping_.exchange(true)) return;
  // A scan that was just told to give up its place may come back to wait, so this repeats.
  while (!scans_.empty()) {
    std::vector<Job> waiting;
    for (auto it = scans_.begin(); it != scans_.end();) {
      if (scheduler_.Cancel(it->first)) {
        waiting.push_back(std::move(it->second.job));
        it = scans_.erase(it);
      } else {
        ++it;
      }
    }
    GiveTurns();
    if (waiting.empty()) scan_ended_.wait(lock);
    lock.unlock();
    for (const Job& job : waiting) job.done(ErrStopped(), nullptr);
    lock.lock();
  }
  lock.unlock();
  threads_.Stop();
}

}  // namespace raftkv::server
