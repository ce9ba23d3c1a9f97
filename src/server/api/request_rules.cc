#include "server/api/request_rules.h"

#include <set>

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

}  // namespace raftkv::server
