// Runs reads of ranges, so that small ones never wait behind large ones.
//
// Nothing in a request says how large a range is. So every read is first tried with a small budget.
// Clients take turns at these tries. A read that exceeds the budget begins again as a scan, which
// runs in slices when the scheduler (server/admission/rooms/scan_scheduler.h) gives it a turn.
//
// A scan is an ordinary function, so it needs a thread of its own to be paused in the middle.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <type_traits>
#include <utility>
#include <vector>

#include "common/files/spill_files.h"
#include "common/machine/buffer_pool.h"
#include "common/shares/fair_queue.h"
#include "common/status.h"
#include "common/worker_pool.h"
#include "server/activity/call_trace.h"
#include "server/admission/rooms/scan_room.h"
#include "server/api/request_context.h"
#include "server/api/response.h"
#include "store/mvcc/encoded_keys.h"
#include "store/mvcc/mvcc_view.h"

namespace raftkv::server {

// Holds the fields of a RequestContext that the lanes need.
struct ReadOrigin {
  Holder holder;
  const std::atomic<bool>* client_left = nullptr;
  bool continues_scan = false;
  CallTrace* trace = nullptr;
  bool is_grpc = false;

  static ReadOrigin Of(const RequestContext& context) {
    return {context.holder(), context.client_left, context.paging.continues, context.trace,
            context.is_grpc};
  }
  bool has_left() const {
    return client_left != nullptr && client_left->load(std::memory_order_relaxed);
  }
};

// Thread-safe. Only Stop blocks.
class ReadLanes {
 public:
  using Clock = std::chrono::steady_clock;

  // The budget of a try, beside ScanLimits::try_keys.
  static constexpr size_t kSmallBytesMax = 128 << 10;
  // Scans count as stuck if none has ended a slice for this long.
  static constexpr std::chrono::seconds kStuckAfter{10};

  struct Job {
    ReadOrigin origin;
    bool is_large = false;               // skips the try
    store::EncodedKeys* keys = nullptr;  // to which `read` adds; may be null
    // Reads, passing its argument on to the store, keeps the result, and returns the memory of the
    // answer in bytes. May be called several times, or never.
    std::function<size_t(const store::MayGoOn&)> read;
    // Is called once: with OK if the last read ran to its end, or else with the reason why not. After a
    // scan it also gets what counts that memory.
    std::function<void(const Status&, std::shared_ptr<UnsentAnswer>)> done;
  };

  // `tries` must be stopped after Stop, and before this object is destroyed.
  explicit ReadLanes(WorkerPool* tries, const ScanLimits& limits = {},
                     MemoryBudget* memory = StandaloneBudget())
      : tries_(tries), memory_(memory), limits_(limits), room_(limits_, memory) {}
  ~ReadLanes() { Stop(); }

  // Lets answers that are too large for the memory go to files. Call it before the first read.
  void SpillTo(SpillSpace* space) { spill_ = space; }

  void Run(Job job);
  // Runs work that has no response, and gives its status to `done`.
  void Run(const ReadOrigin& origin, bool is_large,
           std::function<Status(const store::MayGoOn&)> work,
           std::function<void(const Status&)> done);
  // A read may add its keys to the second argument, in place of the response.
  template <typename Response>
  using Read = std::function<StatusOr<Response>(const store::MayGoOn&, store::EncodedKeys*)>;
  template <typename Response>
  void Run(const ReadOrigin& origin, bool is_large, Read<Response> read,
           Done<Large<Response>> done);

  // Ends the scans whose clients have gone. Call it regularly, because while all scans wait for memory,
  // nothing else notices.
  void EndAbandonedScans();
  // Call this regularly too.
  void FreeUnusedBuffers() { buffers_->FreeUnused(Clock::now()); }

  // Returns an error if scans are stuck, for example in the disk.
  Status CheckProgress(Clock::time_point now) const;
  ScanStats stats() const;
  SpillSpace* spill_space() const { return spill_; }  // may be null

  // Ends all reads, also later ones, with ErrStopped, and waits for the scans. Idempotent.
  void Stop();

 private:
  using ScanId = ScanScheduler::ScanId;
  class CountedAnswer;
  struct ScanThread {
    std::optional<ScanId> turn;  // the scan that it may run now
    std::condition_variable wake;
    Status refusal;  // is set once it has waited too long for memory
  };
  struct Scan {
    Job job;
    std::unique_ptr<ScanThread> thread;  // null: it has not begun
  };

  Status CheckWanted(const Job& job) const;
  void Prepare(store::EncodedKeys* encoded) const;
  void SpillIfCrowded(const Job& job) const;
  void CountTooLarge(Holder holder);
  Job TakeNextTry();
  void Try(Job job);
  void AddScan(Job job);
  void Work(ScanId id, Scan* scan);
  size_t MemoryOf(const Job& job, const store::ScanWork& work) const;
  bool RunScan(ScanThread* self, ScanId id, Scan* scan);
  bool Pause(ScanThread* self, ScanId id, size_t gathered_bytes);
  // These three need the mutex.
  std::shared_ptr<UnsentAnswer> CountAnswer(ScanId id, Holder holder, size_t bytes);
  void CancelUnwanted();
  void GiveTurns();

  WorkerPool* const tries_;
  MemoryBudget* const memory_;
  const ScanLimits limits_;
  std::atomic<bool> is_stopping_{false};
  SpillSpace* spill_ = nullptr;
  const std::shared_ptr<BufferPool> buffers_ = std::make_shared<BufferPool>();

  std::mutex tries_mutex_;
  FairQueue<Job> untried_;

  mutable std::mutex mutex_;
  ScanRoom room_;
  std::map<ScanId, Scan> scans_;
  std::condition_variable scan_ended_;  // or has given up its place
  Clock::time_point last_turn_at_;
  WorkerPool threads_{limits_.short_places + limits_.long_places + 2 * limits_.reserve_places,
                      "scanner"};
};

template <typename Response>
void ReadLanes::Run(const ReadOrigin& origin, bool is_large, Read<Response> read,
                    Done<Large<Response>> done) {
  struct Made {
    std::optional<StatusOr<Response>> fields;
    store::EncodedKeys keys;
  };
  const auto made = std::make_shared<Made>();
  Job job{.origin = origin, .is_large = is_large, .keys = &made->keys};
  job.read = [this, made, holder = origin.holder,
              read = std::move(read)](const store::MayGoOn& may_go_on) -> size_t {
    Prepare(&made->keys);
    const StatusOr<Response>& fields = made->fields.emplace(read(may_go_on, &made->keys));
    if (fields.ok()) return fields->ByteSizeLong() + made->keys.memory_bytes();
    made->keys.Clear();
    if (fields.status().code() == Code::kResourceExhausted) CountTooLarge(holder);
    return 0;
  };
  job.done = [made, done = std::move(done)](const Status& status,
                                            std::shared_ptr<UnsentAnswer> memory) {
    if (!status.ok() || !made->fields->ok())
      return done(status.ok() ? made->fields->status() : status, {});
    done(status, {**std::move(made->fields), {{made, &made->keys}, std::move(memory)}});
  };
  Run(std::move(job));
}

}  // namespace raftkv::server
