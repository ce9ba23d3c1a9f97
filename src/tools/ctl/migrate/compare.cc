#include "tools/ctl/migrate/compare.h"

#include <algorithm>

#include "tools/support/progress.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {

StatusOr<int64_t> CompareKeys(KeyReader source, KeyReader target) {
  const auto are_equal = [](const mvccpb::KeyValue& a, const mvccpb::KeyValue& b) {
    return a.key() == b.key() && a.value() == b.value() && a.lease() == b.lease();
  };
  Progress progress("comparing the clusters", "keys");
  for (int64_t count = 0;; ++count) {
    progress.Set(count);
    RAFTKV_ASSIGN_OR_RETURN(const mvccpb::KeyValue* a, source.Next());
    RAFTKV_ASSIGN_OR_RETURN(const mvccpb::KeyValue* b, target.Next());
    if (a == nullptr && b == nullptr) return count;
    if (a != nullptr && b != nullptr && are_equal(*a, *b)) continue;
    const bool is_in_source = b == nullptr || (a != nullptr && a->key() < b->key());
    return Status(Code::kFailedPrecondition, "the clusters differ at key " +
                                                 QuoteText((is_in_source ? a : b)->key()) +
                                                 "; did another client write to the target?");
  }
}

}  // namespace raftkv::tools::ctl
