#include "store/quotas/quota_applier.h"

#include <ranges>
#include <utility>

#include "store/quotas/growth.h"
#include "store/quotas/quota_limits.h"

namespace raftkv::store {

QuotaApplier::QuotaApplier(PrefixCounts* counts, Counter counter, BatchWriter* writer)
    : counts_(counts),
      counter_(std::move(counter)),
      writer_(writer),
      changes_(counts->BeginBatch()) {
  if (changes_) writer->SumUpIn(&*changes_);
}

template <typename Write>
Status QuotaApplier::Check(std::span<const CountedQuota> quotas, const Rules& rules,
                           int64_t compact_revision, const Write& write) {
  if (quotas.empty() || !changes_) return Status::Ok();
  PrefixChanges most = changes_->Blank();
  AddMostGrowth(write, &most);
  std::optional<PrefixChanges> real;  // needs reads, so it is only measured near a limit
  // Backwards, so that the innermost of several full prefixes is named.
  for (const auto& [prefix, lowest_bytes] : quotas | std::views::reverse) {
    const auto found = rules.quotas.find(prefix);
    if (found == rules.quotas.end()) continue;
    const raftkvpb::Quota& quota = found->second;
    RAFTKV_RETURN_IF_ERROR(counter_(prefix));
    const KeysAndBytes use = counts_->Of(prefix).use + changes_->Of(prefix);
    if (FitsQuota(quota, use, most.Of(prefix), lowest_bytes)) continue;
    if (!real) {
      const ReadBounds now{writer_->begin_revision(), compact_revision};
      RAFTKV_RETURN_IF_ERROR(AddGrowth(writer_->view(), now, write, &real.emplace(most.Blank())));
    }
    if (!FitsQuota(quota, use, real->Of(prefix), lowest_bytes))
      return ErrQuotaExceeded(quota, use, real->Of(prefix));
  }
  return Status::Ok();
}

template Status QuotaApplier::Check(std::span<const CountedQuota>, const Rules&, int64_t,
                                    const PutSize&);
template Status QuotaApplier::Check(std::span<const CountedQuota>, const Rules&, int64_t,
                                    const etcdserverpb::TxnRequest&);

}  // namespace raftkv::store
