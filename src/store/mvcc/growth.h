// Says how a write would change the keys under some prefixes, without carrying it out.
#pragma once

#include <cstdint>

#include "common/status.h"
#include "rpc.pb.h"
#include "store/mvcc/mvcc_view.h"
#include "store/mvcc/prefix_set.h"
#include "store/mvcc/range_read.h"
#include "store/records/command.h"

namespace raftkv::store {

// Calls `visit` for the puts of all branches.
void ForEachPut(const etcdserverpb::TxnRequest& request, const auto& visit) {
  for (const auto* branch : {&request.success(), &request.failure()}) {
    for (const etcdserverpb::RequestOp& op : *branch) {
      if (op.has_request_put()) visit(op.request_put());
      if (op.has_request_txn()) ForEachPut(op.request_txn(), visit);
    }
  }
}

// Adds the most that a request can add in any state, as if each of its puts made a new key.
void AddMostGrowth(const etcdserverpb::PutRequest& request, PrefixChanges* growth);
void AddMostGrowth(const etcdserverpb::TxnRequest& request, PrefixChanges* growth);

// Adds what a request would change if it were applied to the state in `view`. Only the branches that a
// transaction would take count, and its deletes are set against its puts.
Status AddGrowth(MvccView* view, const ReadBounds& bounds, const etcdserverpb::PutRequest& request,
                 PrefixChanges* growth);
Status AddGrowth(MvccView* view, const ReadBounds& bounds, const etcdserverpb::TxnRequest& request,
                 PrefixChanges* growth);

// Adds what keys would grow by if the puts of all branches were applied, and none of the deletes.
Status AddGrowthOfAllPuts(MvccView* view, const ReadBounds& bounds,
                          const etcdserverpb::TxnRequest& request, PrefixChanges* growth);

// Returns an error with Reason::kQuotaExceeded if a put or transaction would add more than
// Command::bounds allows. This decides what replicas store, so AddGrowth must never count otherwise.
Status CheckGrowthBounds(MvccView* view, const ReadBounds& bounds, const Command& command);

}  // namespace raftkv::store
