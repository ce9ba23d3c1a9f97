#include "tools/dump/read/log_write.h"

#include <algorithm>
#include <string>

#include "store/mvcc/mvcc_view.h"
#include "store/records/lease.h"

namespace raftkv::tools::dump {

LogWrite::LogWrite(const store::Command& command) {
  google::protobuf::MessageLite* body = nullptr;
  if (command.type == store::CommandType::kPut) body = request.add_success()->mutable_request_put();
  if (command.type == store::CommandType::kDeleteRange)
    body = request.add_success()->mutable_request_delete_range();
  if (command.type == store::CommandType::kTxn) body = &request;
  if (body != nullptr &&
      body->ParseFromArray(command.body.data(), static_cast<int>(command.body.size())))
    Collect(&request);
  if (etcdserverpb::LeaseRevokeRequest revoke; command.type == store::CommandType::kLeaseRevoke &&
                                               revoke.ParseFromString(std::string(command.body))) {
    ended_leases.push_back(revoke.id());
  }
  if (command.type != store::CommandType::kLeaseExpire) return;
  if (const auto expiry = store::DecodeLeaseExpiry(command.body); expiry.ok()) {
    for (const store::LeaseExpiry::One& one : expiry->leases) ended_leases.push_back(one.id);
  }
}

void LogWrite::Collect(etcdserverpb::TxnRequest* txn) {
  for (etcdserverpb::Compare& compare : *txn->mutable_compare()) compares.push_back(&compare);
  for (auto* const branch : {txn->mutable_success(), txn->mutable_failure()}) {
    for (etcdserverpb::RequestOp& op : *branch) {
      if (op.has_request_put()) puts.push_back(&op.request_put());
      if (op.has_request_delete_range()) deletes.push_back(&op.request_delete_range());
      if (op.has_request_txn()) Collect(op.mutable_request_txn());
      reads_old_revision |= op.request_range().revision() > 0;
    }
  }
}

bool LogWrite::AlwaysPuts() const {
  const auto has_put = [](const auto& branch) {
    return std::any_of(branch.begin(), branch.end(),
                       [](const auto& op) { return op.has_request_put(); });
  };
  return has_put(request.success()) && has_put(request.failure());
}

bool IsInRange(std::string_view key, std::string_view first, std::string_view range_end) {
  const store::KeyRange range = store::KeyRange::Of(first, range_end);
  return range.single ? key == first : key >= first && (range.unbounded || key < range.end);
}

}  // namespace raftkv::tools::dump
