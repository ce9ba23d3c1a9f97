// Keeps writes that don't fit their quotas out of the log, at the member that receives them.
//
// Most writes fit even if all their keys are new, and go on at once. For the others, a reader thread
// looks up what they would really add. Other writes can change that, or take the room, before they are
// applied. So each names its quotas, and the replicas have the last word (store/quotas/quota_applier.h).
//
// Before a write is refused, the member catches up with the cluster and looks again. It may have missed
// a delete, a higher quota, or the first try of the same write.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <vector>

#include "common/worker_pool.h"
#include "server/admission/quota_ledger.h"
#include "server/api/quotas/held_writes.h"
#include "server/api/read_lanes.h"
#include "server/api/request_context.h"
#include "server/api/request_path.h"
#include "store/kv_store.h"

namespace raftkv::server {

// All functions are thread-safe. Only Stop blocks.
class QuotaGuard {
 public:
  using Clock = std::chrono::steady_clock;

  // Keeps the pointers, which must outlive this object.
  QuotaGuard(RequestPath* path, const store::KvStore* store, ReadLanes* lanes);
  ~QuotaGuard() { Stop(); }

  // Works like RequestPath::Submit, for a PutRequest or a TxnRequest that must fit the quotas.
  template <typename Response, typename Request>
  void Submit(store::CommandType type, const Request& request, const RequestContext& context,
              Done<Response> done);

  // Starts counts, measures the growth, and writes the timeline. Call it regularly, from one thread.
  void Step();
  std::vector<raftkvpb::QuotaUse> Report() { return ledger_.Report(Clock::now()); }
  // Does the same, but first waits about so long for counts that are under way.
  void Report(std::function<void(std::vector<raftkvpb::QuotaUse>)> then, Clock::duration patience);
  // Idempotent.
  void Stop();

 private:
  struct Check;
  template <typename Response, typename Request>
  struct CheckOf;

  template <typename Response, typename Request>
  void Propose(store::CommandType type, const Request& request, const RequestContext& context,
               QuotaClaim claim, Done<Response> done);
  bool has_exact_quotas() const {
    return path_->feature_level() >= store::kFeatureLevelOfExactQuotas;
  }
  void Look(const std::shared_ptr<Check>& check);
  void Decide(const std::shared_ptr<Check>& check);
  bool Hold(const Check& check, Clock::duration pause, std::function<void()> resume);
  void LookAgain(const std::shared_ptr<Check>& check, Clock::duration pause);
  void CatchUpAndLook(const std::shared_ptr<Check>& check);
  void Refuse(const std::shared_ptr<Check>& check, const Status& refusal);
  void CountSoon();
  void CountAll();

  RequestPath* const path_;
  const store::KvStore* const store_;
  ReadLanes* const lanes_;
  QuotaLedger& ledger_;
  std::atomic<bool> is_stopping_{false};
  std::atomic<bool> is_counting_{false};
  std::atomic<Clock::time_point> next_count_{Clock::time_point()};
  // The member has applied all that was committed before this time.
  std::atomic<Clock::time_point> caught_up_to_{Clock::time_point()};
  HeldWrites held_;
  WorkerPool counter_{1, "quota-counts"};
};

}  // namespace raftkv::server
