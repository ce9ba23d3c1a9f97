#include "store/quotas/quota_limits.h"

#include "common/errors/wire_texts.h"
#include "store/records/mvcc.h"

namespace raftkv::store {

bool FitsQuota(const raftkvpb::Quota& quota, KeysAndBytes use, KeysAndBytes growth,
               int64_t lowest_bytes) {
  constexpr int64_t kSmallGrowthBytes = 4096;
  if (quota.warn_only()) return true;
  if (!QuotaLimit::OnKeys(quota).Takes(use.keys, growth.keys)) return false;
  const QuotaLimit bytes = QuotaLimit::OnBytes(quota);
  if (bytes.Takes(use.bytes, growth.bytes)) return true;
  return growth.keys <= 0 && growth.bytes <= kSmallGrowthBytes &&
         use.bytes + growth.bytes - bytes.margin() <=
             std::max(bytes.most().value_or(0), lowest_bytes);
}

// The use is not told, because the client may have no right to read the prefix.
Status ErrQuotaExceeded(const raftkvpb::Quota& quota, KeysAndBytes use, KeysAndBytes growth) {
  const bool is_for_keys = !QuotaLimit::OnKeys(quota).Takes(use.keys, growth.keys);
  const QuotaLimit limit = is_for_keys ? QuotaLimit::OnKeys(quota) : QuotaLimit::OnBytes(quota);
  const bool is_full = limit.IsWithinMargin(is_for_keys ? use.keys : use.bytes);
  return {Code::kResourceExhausted,
          std::string(TextOfReason(Reason::kQuotaExceeded)) + ": " + QuotaName(quota) +
              (is_full ? " is full" : " has no room for this write") + " (its limit on " +
              (is_for_keys ? "keys" : "bytes") + " is " + std::to_string(limit.most().value_or(0)) +
              "); delete keys there, or raise it with 'raftkvctl quota set'",
          Reason::kQuotaExceeded};
}

std::string QuotaName(const raftkvpb::Quota& quota) {
  return "the quota on prefix \"" + Printable(quota.prefix()) + "\"";
}

}  // namespace raftkv::store
