// Keeps the state of all quotas at one member, and admits a write only if it fits each of them.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/machine/mutex.h"
#include "common/shares/holder.h"
#include "server/admission/quota_state.h"
#include "server/admission/rooms/refusals.h"
#include "store/kv_store.h"
#include "store/mvcc/prefix_set.h"
#include "store/records/command.h"

namespace raftkv::server {

// Says how much room an admitted write holds under which quotas.
struct QuotaClaim {
  using Room = std::pair<std::shared_ptr<QuotaState>, store::KeysAndBytes>;
  std::vector<Room> rooms;  // the innermost prefix first
  // Those of the quotas that the replicas can judge the write by.
  std::vector<store::CountedQuota> counted;
};

// Thread-safe. It has no clock, and never waits for the disk.
class QuotaLedger {
 public:
  using Time = QuotaState::Time;

  struct Decision {
    QuotaVerdict verdict = QuotaVerdict::kAdmit;
    QuotaClaim claim;  // with kAdmit; it must be released
    Status refusal;    // with kRefuse, if that is final
  };
  struct News {
    std::string text;
    bool is_warning = false;
  };

  // Both must outlive this object.
  QuotaLedger(const store::KvStore* store, Refusals* refusals);

  // Returns what collects a write's growth under the present quotas.
  store::PrefixChanges NoGrowth();
  // Returns whether the counts are complete of all quotas that refuse growth, and that `most` touches.
  bool AreCounted(const store::PrefixChanges& most);
  // Judges a write that adds `growth` now, and `most` in any state. Only a refusal that `is_final` is
  // counted, and can make a prefix count as full.
  Decision Decide(const store::PrefixChanges& growth, const store::PrefixChanges& most,
                  Holder holder, bool is_final, Time now);
  // Returns the error for a write that can't wait any longer for a verdict.
  Status GiveUp(Holder holder) const { return refusals_->Refuse(Limit::kQuota, holder.client); }
  // Call this when the write has its `result`. That may be a refusal by the replicas, which is counted.
  void Release(const QuotaClaim& claim, const Status& result, Holder holder, Time now);

  // Looks at all quotas, and returns what has happened to them since the last call.
  std::vector<News> Step(Time now);
  std::vector<raftkvpb::QuotaUse> Report(Time now);

 private:
  void FollowRules() RAFTKV_LOCK_RULE(requires_capability(mutex_));
  void Observe(QuotaState* state, Time now) const;

  const store::KvStore* const store_;
  Refusals* const refusals_;

  Mutex mutex_;
  uint64_t stamp_ RAFTKV_GUARDED_BY(mutex_) = 0;
  std::map<std::string, std::shared_ptr<QuotaState>> states_ RAFTKV_GUARDED_BY(mutex_);
  std::shared_ptr<const store::PrefixSet> prefixes_ RAFTKV_GUARDED_BY(mutex_) =
      std::make_shared<const store::PrefixSet>(std::vector<std::string>());
  std::vector<News> news_ RAFTKV_GUARDED_BY(mutex_);
};

}  // namespace raftkv::server
