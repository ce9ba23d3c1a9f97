// Enforces the quotas on prefixes, at the member that receives a write and before it is proposed.
//
// Most writes fit even if all their keys are new, and go on at once. For the others, a reader thread
// looks up what they would really add. Before a write is refused, the member catches up with the cluster
// and looks again. It may have missed a delete, a higher quota, or the first try of the same write.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "common/worker_pool.h"
#include "server/api/quotas/held_writes.h"
#include "server/api/quotas/quota_ledger.h"
#include "server/api/read_lanes.h"
#include "server/api/request_context.h"
#include "server/api/request_path.h"
#include "store/kv_store.h"

namespace raftkv::server {

// All functions are thread-safe. Only Stop blocks.
class QuotaGuard {
 public:
  using Clock = std::chrono::steady_clock;
  // Takes the room that a write may use, or its error. Called once, on any thread.
  using Then = std::function<void(StatusOr<QuotaClaim>)>;

  // Keeps the pointers, which must outlive this object.
  QuotaGuard(RequestPath* path, const store::KvStore* store, ReadLanes* lanes);
  ~QuotaGuard() { Stop(); }

  // `Request` is a PutRequest or a TxnRequest. Returns nothing if the write needs Claim.
  template <typename Request>
  std::optional<QuotaClaim> ClaimAtOnce(const Request& request);
  template <typename Request>
  void Claim(std::shared_ptr<const Request> request, const RequestContext& context, Then then);
  // Call this when the write has its result.
  void Release(const QuotaClaim& claim) { ledger_.Release(claim); }

  // Starts counts, measures the growth, and writes the timeline. Call it regularly, from one thread.
  void Step();
  std::vector<raftkvpb::QuotaUse> Report() { return ledger_.Report(Clock::now()); }
  // Does the same, but first waits about so long for counts that are under way.
  void Report(std::function<void(std::vector<raftkvpb::QuotaUse>)> then, Clock::duration patience);
  // Idempotent.
  void Stop();

 private:
  struct Check;

  void Look(const std::shared_ptr<Check>& check);
  void Decide(const std::shared_ptr<Check>& check);
  void CatchUpAndLook(const std::shared_ptr<Check>& check);
  void CountSoon();
  void CountAll();

  RequestPath* const path_;
  const store::KvStore* const store_;
  ReadLanes* const lanes_;
  QuotaLedger ledger_;
  std::atomic<bool> is_stopping_{false};
  std::atomic<bool> is_counting_{false};
  std::atomic<Clock::time_point> next_count_{Clock::time_point()};
  HeldWrites held_;
  WorkerPool counter_{1, "quota-counts"};
};

}  // namespace raftkv::server
