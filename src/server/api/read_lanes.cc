#include "server/api/read_lanes.h"

#include <algorithm>
#include <string>

#include "common/etcd_errors.h"

namespace raftkv::server {
namespace {

constexpr uint64_t kBuffersFromBytes = uint64_t{4} << 30;

// Cuts the work of one scan into slices.
class SliceMeter {
 public:
  explicit SliceMeter(const ScanLimits& limits)
      : keys_(limits.slice_keys), bytes_(limits.slice_bytes) {}

  // Returns whether `work` fills the current slice, and if so begins the next one.
  bool EndsSlice(const store::ScanWork& work) {
    if (work.keys < begin_.keys + keys_ && work.bytes < begin_.bytes + bytes_ &&
        work.kept < begin_.kept + bytes_) {
      return false;
    }
    begin_ = work;
    return true;
  }

 private:
  const size_t keys_;
  const size_t bytes_;
  store::ScanWork begin_;
};

}  // namespace

Status ReadLanes::CheckWanted(const Job& job) const {
  if (is_stopping_.load(std::memory_order_relaxed)) return ErrStopped();
  if (job.origin.has_left()) return store::ErrReadCancelled();
  return Status::Ok();
}

void ReadLanes::Prepare(store::EncodedKeys* encoded) const {
  encoded->Clear();
  // Unused buffers are not in the budget, so only a large limit has room for them.
  encoded->UseBuffersOf(memory_->limit_bytes() >= kBuffersFromBytes ? buffers_.get() : nullptr);
  if (spill_ != nullptr) encoded->SpillTo(spill_, room_.spill_bytes());
}

void ReadLanes::SpillIfCrowded(const Job& job) const {
  if (job.keys == nullptr || spill_ == nullptr) return;
  const bool lacks_memory = room_.LacksMemory();
  const std::lock_guard lock(mutex_);
  if (room_.MustSpill(job.origin.holder, lacks_memory, spill_->files())) job.keys->SpillAtOnce();
}

void ReadLanes::CountTooLarge(Holder holder) {
  const std::lock_guard lock(mutex_);
  room_.OnTooLarge(holder, std::chrono::system_clock::to_time_t(std::chrono::system_clock::now()));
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
      wanted.ok() ? room_.Admit(job.origin.holder, !job.origin.continues_scan) : wanted;
  if (id.ok()) {
    scans_[*id].job = std::move(job);
    GiveTurns();
    return;
  }
  lock.unlock();
  job.done(id.status(), nullptr);
}

void ReadLanes::CancelUnwanted() {
  // Stop has cancelled all, and `tries_` may run nothing after it.
  if (is_stopping_) return;
  for (auto it = scans_.begin(); it != scans_.end();) {
    Job& job = it->second.job;
    if (!job.origin.has_left() || !room_.Cancel(it->first)) {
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
  room_.FollowBudget();
  while (const std::optional<ScanId> id = room_.NextTurn()) {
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
    room_.End(id);
    scans_.erase(id);
  } else {
    scan->thread = nullptr;
    room_.Requeue(id);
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
      const Status room =
          room_.CheckAnswer(bytes, work.kept, job.keys != nullptr && job.keys->has_spilled());
      EnterPhase(job.origin.trace, Phase::kQueue);
      if (room.ok()) has_place = Pause(self, id, bytes);
      WorkerPool::BetweenSteps();
      if (has_place) EnterPhase(job.origin.trace, Phase::kRead);
      if (!room.ok()) CountTooLarge(job.origin.holder);
      wanted = !room.ok() ? room : self->refusal.ok() ? CheckWanted(job) : self->refusal;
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
  if (!room_.EndSlice(id, gathered_bytes)) return false;
  self->turn.reset();
  CancelUnwanted();
  GiveTurns();
  // Writes and connections don't tell when they free memory.
  constexpr std::chrono::milliseconds kLookAgain(100);
  // A client that has stopped reading may keep its memory for ever.
  constexpr int kLooksMax = 100;
  int looks = 0;
  while (!self->wake.wait_for(lock, kLookAgain, [self] { return self->turn.has_value(); })) {
    if (room_.WaitsForOtherWork(id) && ++looks == kLooksMax) {
      self->refusal = room_.GiveUp(id);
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
    lanes_->room_.OnSent(holder_, released);
    lanes_->GiveTurns();
  }

 private:
  ReadLanes* const lanes_;
  const Holder holder_;
  size_t bytes_;  // that still count; guarded by the mutex of `lanes_`
};

std::shared_ptr<UnsentAnswer> ReadLanes::CountAnswer(ScanId id, Holder holder, size_t bytes) {
  room_.OnAnswer(id, bytes);
  return std::make_shared<CountedAnswer>(this, holder, bytes);
}

void ReadLanes::EndAbandonedScans() {
  const std::lock_guard lock(mutex_);
  CancelUnwanted();
  GiveTurns();
}

Status ReadLanes::CheckProgress(Clock::time_point now) const {
  const std::lock_guard lock(mutex_);
  if (room_.stats().running == 0 || now - last_turn_at_ < kStuckAfter) return Status::Ok();
  return {Code::kUnavailable,
          "large reads have made no progress for " + std::to_string(kStuckAfter.count()) + " s"};
}

ScanStats ReadLanes::stats() const {
  const std::lock_guard lock(mutex_);
  ScanStats stats = room_.stats();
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
      if (room_.Cancel(it->first)) {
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
