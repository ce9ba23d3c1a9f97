#include "store/mvcc/growth.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "store/mvcc/txn.h"

namespace raftkv::store {

namespace {

// Adds the puts of all branches.
void ListPuts(const etcdserverpb::TxnRequest& request,
              std::vector<const etcdserverpb::PutRequest*>* puts) {
  for (const auto* branch : {&request.success(), &request.failure()}) {
    for (const etcdserverpb::RequestOp& op : *branch) {
      if (op.has_request_put()) puts->push_back(&op.request_put());
      if (op.has_request_txn()) ListPuts(op.request_txn(), puts);
    }
  }
}

}  // namespace

// A put that keeps the value fails unless its key exists, so it never adds anything.
void AddMostGrowth(const etcdserverpb::PutRequest& request, PrefixChanges* growth) {
  if (request.ignore_value()) return;
  growth->Add(request.key(), KeysAndBytes::OfKey(request.key(), request.value().size()));
}

void AddMostGrowth(const etcdserverpb::TxnRequest& request, PrefixChanges* growth) {
  std::vector<const etcdserverpb::PutRequest*> puts;
  ListPuts(request, &puts);
  for (const etcdserverpb::PutRequest* put : puts) AddMostGrowth(*put, growth);
}

Status AddGrowth(MvccView* view, const ReadBounds& bounds, const etcdserverpb::PutRequest& request,
                 PrefixChanges* growth, PrefixChanges* gross) {
  if (request.ignore_value()) return Status::Ok();
  std::optional<KeyVersion> replaced;
  RAFTKV_RETURN_IF_ERROR(view->GetWithoutValue(request.key(), bounds.revision, &replaced));
  KeysAndBytes change = KeysAndBytes::OfKey(request.key(), request.value().size());
  if (replaced) change += -KeysAndBytes::OfKey(request.key(), replaced->value_bytes());
  if (growth != nullptr) growth->Add(request.key(), change);
  if (gross != nullptr && change.bytes > 0) gross->Add(request.key(), change);
  return Status::Ok();
}

Status AddGrowth(MvccView* view, const ReadBounds& bounds, const etcdserverpb::TxnRequest& request,
                 PrefixChanges* growth, PrefixChanges* gross) {
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<const etcdserverpb::RequestOp*> taken,
                          Transaction(view, bounds, AnswerRoom::ForRead()).TakenOps(request));
  std::set<std::string_view> put_keys;
  std::vector<KeyRange> deletes;
  for (const etcdserverpb::RequestOp* op : taken) {
    if (op->has_request_put()) {
      put_keys.insert(op->request_put().key());
      RAFTKV_RETURN_IF_ERROR(AddGrowth(view, bounds, op->request_put(), growth));
    } else if (op->has_request_delete_range()) {
      const etcdserverpb::DeleteRangeRequest& deletion = op->request_delete_range();
      deletes.push_back(KeyRange::Of(deletion.key(), deletion.range_end()));
    }
  }
  std::vector<const etcdserverpb::PutRequest*> puts;
  if (gross != nullptr) ListPuts(request, &puts);
  for (const etcdserverpb::PutRequest* put : puts)
    RAFTKV_RETURN_IF_ERROR(AddGrowth(view, bounds, *put, /*growth=*/nullptr, gross));
  // Deletes may overlap. In this order, a key that is not above the last one was counted already.
  std::ranges::sort(deletes, {}, &KeyRange::key);
  std::string last;
  const auto subtract = [&](const KeyVersion& version) {
    if (version.key <= last) return true;
    last = version.key;
    // etcd's rules let a range without an end cover a put. That key is taken to stay.
    if (!put_keys.contains(version.key))
      growth->Add(version.key, -KeysAndBytes::OfKey(version.key, version.value_bytes()));
    return true;
  };
  for (const KeyRange& range : deletes)
    RAFTKV_RETURN_IF_ERROR(view->Scan(range, bounds.revision, Values::kSkip, subtract));
  return Status::Ok();
}

}  // namespace raftkv::store
