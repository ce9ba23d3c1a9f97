#include "store/quotas/growth.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "store/mvcc/txn.h"

namespace raftkv::store {

namespace {

StatusOr<KeysAndBytes> ChangeByPut(MvccView* view, const ReadBounds& bounds, const PutSize& put) {
  if (put.keeps_value) return KeysAndBytes();
  std::optional<KeyVersion> replaced;
  RAFTKV_RETURN_IF_ERROR(view->GetWithoutValue(put.key, bounds.revision, &replaced));
  const KeysAndBytes added = KeysAndBytes::OfKey(put.key, put.value_bytes);
  return replaced ? added - KeysAndBytes::OfKey(put.key, replaced->value_bytes()) : added;
}

}  // namespace

// A put that keeps the value fails unless its key exists, so it never adds anything.
void AddMostGrowth(const PutSize& put, PrefixChanges* growth) {
  if (!put.keeps_value) growth->Add(put.key, KeysAndBytes::OfKey(put.key, put.value_bytes));
}

void AddMostGrowth(const etcdserverpb::TxnRequest& request, PrefixChanges* growth) {
  ForEachPut(request,
             [growth](const etcdserverpb::PutRequest& put) { AddMostGrowth(put, growth); });
}

Status AddGrowth(MvccView* view, const ReadBounds& bounds, const PutSize& put,
                 PrefixChanges* growth) {
  RAFTKV_ASSIGN_OR_RETURN(const KeysAndBytes change, ChangeByPut(view, bounds, put));
  growth->Add(put.key, change);
  return Status::Ok();
}

Status AddGrowth(MvccView* view, const ReadBounds& bounds, const etcdserverpb::TxnRequest& request,
                 PrefixChanges* growth) {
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

Status AddGrowthOfAllPuts(MvccView* view, const ReadBounds& bounds,
                          const etcdserverpb::TxnRequest& request, PrefixChanges* growth) {
  std::vector<const etcdserverpb::PutRequest*> puts;
  ForEachPut(request, [&puts](const etcdserverpb::PutRequest& put) { puts.push_back(&put); });
  for (const etcdserverpb::PutRequest* put : puts) {
    RAFTKV_ASSIGN_OR_RETURN(const KeysAndBytes change, ChangeByPut(view, bounds, *put));
    if (change.bytes > 0) growth->Add(put->key(), change);
  }
  return Status::Ok();
}

}  // namespace raftkv::store
