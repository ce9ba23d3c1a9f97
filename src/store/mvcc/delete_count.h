// Limits how many keys a write may delete at once. A deletion takes disk space until it is compacted,
// and is allowed on a nearly full disk, so deleting an unlimited range could fill every member's disk.
//
// The member that receives a request checks the limit against its own state, before it proposes
// anything. Once a write is in the log it is applied, however many keys it deletes by then.
#pragma once

#include <cstdint>
#include <functional>

#include "common/status.h"
#include "rpc.pb.h"
#include "store/mvcc/mvcc_view.h"

namespace raftkv::store {

struct DeleteLimits {
  uint64_t keys_max = 1'000'000;
  uint64_t key_bytes_max = 100'000'000;
  // Returns the free disk space. It is asked only for a large delete.
  std::function<uint64_t()> free_bytes = nullptr;
};

// Returns ErrTooManyDeletes if `request` would delete more at revision `at`. Looks at keys until
// the answer is known, and keeps no values. Each branch of a transaction must stay within the
// limits, because it is decided later which one is taken, and all branches together may delete at
// most four times as many keys. Deletes of single keys do not count; ranges that overlap count
// twice.
Status CheckDeletes(MvccView* view, int64_t at, const etcdserverpb::DeleteRangeRequest& request,
                    const DeleteLimits& limits = {});
Status CheckDeletes(MvccView* view, int64_t at, const etcdserverpb::TxnRequest& request,
                    const DeleteLimits& limits = {});

// Returns whether the request deletes any range, so that there is something to count.
bool DeletesRanges(const etcdserverpb::DeleteRangeRequest& request);
bool DeletesRanges(const etcdserverpb::TxnRequest& request);

}  // namespace raftkv::store
