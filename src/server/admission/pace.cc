#include "server/admission/pace.h"

#include <algorithm>

#include "rpc.pb.h"
#include "store/validate.h"

namespace raftkv::server {
namespace {

using etcdserverpb::RequestOp;

// kube-apiserver writes this key to win the right to compact.
bool FreesSpace(const RequestOp& op) {
  constexpr size_t kRevisionDigitsMax = 20;
  return op.has_request_delete_range() || (op.request_put().key() == "compact_rev_key" &&
                                           op.request_put().value().size() <= kRevisionDigitsMax);
}

bool ReadsOneKey(const RequestOp& op) {
  return op.has_request_range() && op.request_range().range_end().empty();
}

}  // namespace

Pace PaceOf(const google::protobuf::Message& request) {
  if (const auto* range = dynamic_cast<const etcdserverpb::RangeRequest*>(&request)) {
    // etcdctl and raftkvctl check a member's health by reading this key.
    return range->key() == "health" && range->range_end().empty() ? Pace::kExempt : Pace::kUsual;
  }
  if (const auto* txn = dynamic_cast<const etcdserverpb::TxnRequest*>(&request)) {
    if (store::IsReadOnly(*txn)) return Pace::kReadingTxn;
    // Kubernetes reads the key that it could not delete. More than that would be a read in disguise.
    const auto is_of_one_key = [](const auto& compare) { return compare.range_end().empty(); };
    const bool deletes =
        !txn->success().empty() && std::ranges::all_of(txn->success(), FreesSpace) &&
        std::ranges::all_of(txn->compare(), is_of_one_key) && txn->failure_size() <= 1 &&
        std::ranges::all_of(txn->failure(), ReadsOneKey);
    return deletes ? Pace::kDeletion : Pace::kUsual;
  }
  const bool deletes = request.GetDescriptor() == etcdserverpb::DeleteRangeRequest::descriptor();
  return deletes ? Pace::kDeletion : Pace::kUsual;
}

bool HasDeleted(const google::protobuf::Message& response) {
  if (const auto* txn = dynamic_cast<const etcdserverpb::TxnResponse*>(&response)) {
    return std::ranges::any_of(txn->responses(), [](const etcdserverpb::ResponseOp& op) {
      return op.response_delete_range().deleted() > 0;
    });
  }
  const auto* deletion = dynamic_cast<const etcdserverpb::DeleteRangeResponse*>(&response);
  return deletion != nullptr && deletion->deleted() > 0;
}

}  // namespace raftkv::server
