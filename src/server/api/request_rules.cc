#include "server/api/request_rules.h"

#include <set>

#include "common/message_reader.h"

namespace raftkv::server {
namespace {

void CollectKeys(const etcdserverpb::TxnRequest& request, std::set<std::string>* keys) {
  for (const auto& compare : request.compare()) keys->insert(KeysOf(compare));
  for (const auto* branch : {&request.success(), &request.failure()}) {
    for (const etcdserverpb::RequestOp& op : *branch) {
      if (op.has_request_range()) keys->insert(KeysOf(op.request_range()));
      if (op.has_request_put()) keys->insert(KeysOf(op.request_put()));
      if (op.has_request_delete_range()) keys->insert(KeysOf(op.request_delete_range()));
      if (op.has_request_txn()) CollectKeys(op.request_txn(), keys);
    }
  }
}

}  // namespace

std::string KeysOf(const etcdserverpb::TxnRequest& request) {
  std::set<std::string> keys;
  CollectKeys(request, &keys);
  std::string text;
  for (const std::string& key : keys) text += (text.empty() ? "" : ", ") + key;
  return text;
}

Status LimitWhole(AnswerLimiter limit, const NonRootUser* caller, const store::KvStore& store,
                  const AnyResponse& whole) {
  google::protobuf::Message* const response = whole.fields();
  const store::EncodedKeys* const keys = whole.keys();
  if (keys == nullptr) return limit(caller, store, response);
  for (const EncodedMessage& list : keys->lists()) {
    const std::unique_ptr<google::protobuf::Message> part(response->New());
    for (MessageReader reader(list); !reader.is_done();) {
      RAFTKV_ASSIGN_OR_RETURN(const SharedBytes piece, reader.Next());
      const bool is_valid = part->ParseFromString(*piece);
      RAFTKV_CHECK(is_valid, "a list of another type");
      RAFTKV_RETURN_IF_ERROR(limit(caller, store, part.get()));
    }
  }
  return limit(caller, store, response);
}

}  // namespace raftkv::server
