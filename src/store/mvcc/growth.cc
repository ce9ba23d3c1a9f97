#include "store/mvcc/growth.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/check.h"
#include "common/errors/wire_texts.h"
#include "store/mvcc/txn.h"

namespace raftkv::store {

namespace {

StatusOr<KeysAndBytes> ChangeByPut(MvccView* view, const ReadBounds& bounds,
                                   const etcdserverpb::PutRequest& request) {
  if (request.ignore_value()) return KeysAndBytes();
  std::optional<KeyVersion> replaced;
  RAFTKV_RETURN_IF_ERROR(view->GetWithoutValue(request.key(), bounds.revision, &replaced));
  const KeysAndBytes put = KeysAndBytes::OfKey(request.key(), request.value().size());
  return replaced ? put - KeysAndBytes::OfKey(request.key(), replaced->value_bytes()) : put;
}

template <typename Request>
Status AddGrowthOfBody(MvccView* view, const ReadBounds& bounds, std::string_view body,
                       PrefixChanges* growth) {
  Request request;
  RAFTKV_CHECK(request.ParseFromArray(body.data(), static_cast<int>(body.size())),
               "a command with bounds can't be parsed");
  return AddGrowth(view, bounds, request, growth);
}

}  // namespace

// A put that keeps the value fails unless its key exists, so it never adds anything.
void AddMostGrowth(const etcdserverpb::PutRequest& request, PrefixChanges* growth) {
  if (request.ignore_value()) return;
  growth->Add(request.key(), KeysAndBytes::OfKey(request.key(), request.value().size()));
}

void AddMostGrowth(const etcdserverpb::TxnRequest& request, PrefixChanges* growth) {
  ForEachPut(request,
             [growth](const etcdserverpb::PutRequest& put) { AddMostGrowth(put, growth); });
}

Status AddGrowth(MvccView* view, const ReadBounds& bounds, const etcdserverpb::PutRequest& request,
                 PrefixChanges* growth) {
  RAFTKV_ASSIGN_OR_RETURN(const KeysAndBytes change, ChangeByPut(view, bounds, request));
  growth->Add(request.key(), change);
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

Status CheckGrowthBounds(MvccView* view, const ReadBounds& bounds, const Command& command) {
  std::vector<std::string> prefixes;
  prefixes.reserve(command.bounds.size());
  for (const GrowthBound& bound : command.bounds) prefixes.push_back(bound.prefix);
  PrefixChanges growth(std::make_shared<const PrefixSet>(std::move(prefixes)));
  const auto add = command.type == CommandType::kPut ? AddGrowthOfBody<etcdserverpb::PutRequest>
                                                     : AddGrowthOfBody<etcdserverpb::TxnRequest>;
  RAFTKV_RETURN_IF_ERROR(add(view, bounds, command.body, &growth));
  for (size_t i = 0; i < command.bounds.size(); ++i) {
    if (std::cmp_greater(growth.sums()[i].keys, command.bounds[i].keys) ||
        std::cmp_greater(growth.sums()[i].bytes, command.bounds[i].bytes)) {
      return {Code::kResourceExhausted,
              std::string(TextOfReason(Reason::kQuotaExceeded)) +
                  ": the write would have added more than it had room for",
              Reason::kQuotaExceeded};
    }
  }
  return Status::Ok();
}

}  // namespace raftkv::store
