// Holds a put or transaction to its quotas when it is applied, so that they are exact whichever members
// the writes come through.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string_view>

#include "common/status.h"
#include "rpc.pb.h"
#include "store/mvcc/batch_writer.h"
#include "store/quotas/prefix_counts.h"
#include "store/records/command.h"
#include "store/records/rules.h"

namespace raftkv::store {

// Lives for one batch, which must end when the rules change.
class QuotaApplier {
 public:
  // Completes the count of a prefix, as it was before the batch.
  using Counter = std::function<Status(std::string_view prefix)>;

  // Adds up all that `writer` changes from now on.
  QuotaApplier(PrefixCounts* counts, Counter counter, BatchWriter* writer);
  QuotaApplier(const QuotaApplier&) = delete;
  QuotaApplier& operator=(const QuotaApplier&) = delete;

  // Returns ErrQuotaExceeded if the write would not fit one of `quotas`. Those that `rules` lacks were
  // removed meanwhile. `write` is a TxnRequest, or a PutSize.
  template <typename Write>
  Status Check(std::span<const CountedQuota> quotas, const Rules& rules, int64_t compact_revision,
               const Write& write);

  // Hands the changes to the counts. Call this once the batch is written.
  void Publish(int64_t revision) const {
    if (changes_) counts_->Follow(*changes_, revision);
  }

 private:
  PrefixCounts* const counts_;
  const Counter counter_;
  BatchWriter* const writer_;
  std::optional<PrefixChanges> changes_;  // nothing without quotas
};

}  // namespace raftkv::store
