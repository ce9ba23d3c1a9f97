// Decides whether a write fits one quota. No threads and no clock.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>

#include "common/status.h"
#include "rules.pb.h"
#include "store/quotas/prefix_counts.h"
#include "store/quotas/quota_limits.h"
#include "store/records/command.h"

namespace raftkv::server {

enum class QuotaVerdict : uint8_t {
  kAdmit,
  kWait,  // it depends on writes in progress, or on a count that has just begun
  kRefuse,
};

// Holds what one member knows about one quota. Not thread-safe.
//
// A limit is reported as *full* once the use has reached it, or has come so near that a write was
// refused. It stays so until the use has fallen by a margin, so that the report does not flap.
class QuotaState {
 public:
  using Time = std::chrono::steady_clock::time_point;

  // Writes wait so long for a count. After that, they are judged by the part that is counted.
  static constexpr std::chrono::seconds kCountPatience{1};
  static constexpr std::chrono::seconds kRateSpanMin{10};
  static constexpr std::chrono::minutes kRateSpanMax{15};

  // Call this first, and whenever the rule may have changed.
  void SetRule(const raftkvpb::Quota& quota);
  // Takes note of the present use. Call this before the functions below.
  void Observe(const store::PrefixCounts::Count& count, Time now);

  QuotaVerdict Judge(store::KeysAndBytes growth) const;
  // Returns what lets the replicas judge a write, or nothing while they can't or need not.
  std::optional<store::CountedQuota> ForReplicas() const;
  // Counts a write that is proposed, until it is released. It frees no room before it is applied.
  void Reserve(store::KeysAndBytes growth) { in_progress_ += OnlyGrowth(growth); }
  void Release(store::KeysAndBytes growth) { in_progress_ += -OnlyGrowth(growth); }
  // Takes note that a write is refused, and returns the error for its client.
  Status Refuse(store::KeysAndBytes growth);

  // Returns a line for the timeline if the quota has become full or has room again. A quota that keeps
  // doing both gets two lines a minute.
  std::optional<std::string> TakeNews();
  bool is_full() const { return keys_.is_full || bytes_.is_full; }
  const raftkvpb::Quota& rule() const { return rule_; }
  raftkvpb::QuotaUse Report() const;

 private:
  struct Limit {
    store::QuotaLimit rule;
    bool is_full = false;

    void Set(const store::QuotaLimit& next);
    void Observe(int64_t use);
  };
  struct Sample {
    Time time;
    store::KeysAndBytes use;
  };

  static store::KeysAndBytes OnlyGrowth(store::KeysAndBytes growth) {
    return {std::max<int64_t>(growth.keys, 0), std::max<int64_t>(growth.bytes, 0)};
  }
  bool Fits(store::KeysAndBytes use, store::KeysAndBytes growth) const;
  void AddForecast(raftkvpb::QuotaUse* report) const;

  raftkvpb::Quota rule_;
  Limit keys_;
  Limit bytes_;
  Time now_;
  store::PrefixCounts::Count count_;
  std::optional<Time> counting_since_;
  // The lowest use so far. A quota that is set below the use has its margin above that.
  std::optional<int64_t> lowest_bytes_;
  store::KeysAndBytes in_progress_;
  uint64_t refused_ = 0;
  std::deque<Sample> samples_;  // the oldest first
  bool was_told_full_ = false;
  std::optional<Time> told_full_at_;
};

// Returns a text such as "1000 keys and 5000 bytes".
std::string QuotaLimitsText(const raftkvpb::Quota& quota);

}  // namespace raftkv::server
