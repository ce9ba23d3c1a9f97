// Says how a write would change the keys under some prefixes, before it is proposed.
#pragma once

#include <cstdint>

#include "common/status.h"
#include "rpc.pb.h"
#include "store/mvcc/mvcc_view.h"
#include "store/mvcc/prefix_set.h"
#include "store/mvcc/range_read.h"

namespace raftkv::store {

// Adds the most that a request can add in any state, as if each of its puts made a new key.
void AddMostGrowth(const etcdserverpb::PutRequest& request, PrefixChanges* growth);
void AddMostGrowth(const etcdserverpb::TxnRequest& request, PrefixChanges* growth);

// Adds what a request would change if it were applied to the state in `view`. Only the branches that a
// transaction would take count, and its deletes are set against its puts. `gross` gets only what keys
// grow by, but in all branches, because a compare may come out otherwise by the time that the request
// is applied. It may be null.
Status AddGrowth(MvccView* view, const ReadBounds& bounds, const etcdserverpb::PutRequest& request,
                 PrefixChanges* growth, PrefixChanges* gross = nullptr);
Status AddGrowth(MvccView* view, const ReadBounds& bounds, const etcdserverpb::TxnRequest& request,
                 PrefixChanges* growth, PrefixChanges* gross = nullptr);

}  // namespace raftkv::store
