// Says whether a write fits a quota. Replicas apply writes by these rules, so they must never change.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>

#include "common/status.h"
#include "rules.pb.h"
#include "store/mvcc/prefix_set.h"

namespace raftkv::store {

// Holds a quota's limit on keys, or that on bytes.
class QuotaLimit {
 public:
  static QuotaLimit OnKeys(const raftkvpb::Quota& quota) {
    return {quota.has_max_keys(), quota.max_keys()};
  }
  static QuotaLimit OnBytes(const raftkvpb::Quota& quota) {
    return {quota.has_max_bytes(), quota.max_bytes()};
  }
  QuotaLimit() = default;

  std::optional<int64_t> most() const { return most_; }
  int64_t margin() const { return most_.value_or(0) / 20; }
  bool Takes(int64_t use, int64_t growth) const {
    return growth <= 0 || !most_ || use + growth <= *most_;
  }
  bool IsWithinMargin(int64_t use) const {
    return most_ && use > *most_ - std::max<int64_t>(margin(), 1);
  }
  bool operator==(const QuotaLimit&) const = default;

 private:
  QuotaLimit(bool exists, uint64_t value) {
    constexpr uint64_t kHighest = uint64_t{1} << 62;  // sums with it can't overflow
    if (exists) most_ = static_cast<int64_t>(std::min(value, kHighest));
  }

  std::optional<int64_t> most_;
};

// Returns whether a prefix that has `use` may grow by `growth`.
//
// Clients often must write before they can delete, as Kubernetes does to mark an object as deleted. So
// existing keys may still grow a little, up to a margin above the limit. A quota that was set below the
// use has that margin above `lowest_bytes`, the lowest use since then.
bool FitsQuota(const raftkvpb::Quota& quota, KeysAndBytes use, KeysAndBytes growth,
               int64_t lowest_bytes);

// Returns the error for a write that does not fit.
Status ErrQuotaExceeded(const raftkvpb::Quota& quota, KeysAndBytes use, KeysAndBytes growth);

// Returns a text such as: the quota on prefix "/events/"
std::string QuotaName(const raftkvpb::Quota& quota);

}  // namespace raftkv::store
