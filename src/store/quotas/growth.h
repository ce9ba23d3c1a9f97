// Says how a write would change the keys under some prefixes, without carrying it out.
#pragma once

#include <cstddef>
#include <string_view>

#include "common/status.h"
#include "rpc.pb.h"
#include "store/mvcc/mvcc_view.h"
#include "store/mvcc/prefix_set.h"
#include "store/mvcc/range_read.h"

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

// Holds what decides a put's growth.
struct PutSize {
  PutSize(const etcdserverpb::PutRequest& put, size_t value_size)
      : key(put.key()), value_bytes(value_size), keeps_value(put.ignore_value()) {}
  // NOLINTNEXTLINE(google-explicit-constructor): a request stands for its size
  PutSize(const etcdserverpb::PutRequest& put) : PutSize(put, put.value().size()) {}

  std::string_view key;
  size_t value_bytes;
  bool keeps_value;
};

// Adds the most that a request can add in any state, as if each of its puts made a new key.
void AddMostGrowth(const PutSize& put, PrefixChanges* growth);
void AddMostGrowth(const etcdserverpb::TxnRequest& request, PrefixChanges* growth);

// Adds what a request would change if it were applied to the state in `view`. Only the branches that a
// transaction would take count, and its deletes are set against its puts. This decides what replicas
// store (quota_applier.h), so it must never count otherwise.
Status AddGrowth(MvccView* view, const ReadBounds& bounds, const PutSize& put,
                 PrefixChanges* growth);
Status AddGrowth(MvccView* view, const ReadBounds& bounds, const etcdserverpb::TxnRequest& request,
                 PrefixChanges* growth);

// Adds what keys would grow by if the puts of all branches were applied, and none of the deletes.
Status AddGrowthOfAllPuts(MvccView* view, const ReadBounds& bounds,
                          const etcdserverpb::TxnRequest& request, PrefixChanges* growth);

}  // namespace raftkv::store
