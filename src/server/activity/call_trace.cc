#include "server/activity/call_trace.h"

namespace raftkv::server {

void CallTrace::Note(const etcdserverpb::TxnRequest& request) {
  for (const etcdserverpb::RequestOp& op : request.success()) NoteOperation(op, true);
  for (const etcdserverpb::RequestOp& op : request.failure()) NoteOperation(op, false);
  if (txn_parts_.empty() && !request.compare().empty())
    NoteKeys(Kind::kTxn, request.compare(0).key(), request.compare(0).range_end());
}

void CallTrace::NoteOperation(const etcdserverpb::RequestOp& op, bool on_success) {
  if (op.has_request_range()) {
    ++PartFor(op.request_range().key(), op.request_range().range_end(), on_success).reads;
  } else if (op.has_request_put()) {
    const etcdserverpb::PutRequest& put = op.request_put();
    PartFor(put.key(), "", on_success)
        .Add({.writes = 1, .written_bytes = put.key().size() + put.value().size()});
  } else if (op.has_request_delete_range()) {
    const etcdserverpb::DeleteRangeRequest& removal = op.request_delete_range();
    PartFor(removal.key(), removal.range_end(), on_success)
        .Add({.writes = 1, .written_bytes = removal.key().size()});
  }
  // A nested transaction counts as if it had succeeded.
  for (const auto& inner : op.request_txn().success()) NoteOperation(inner, on_success);
}

Traffic& CallTrace::PartFor(std::string_view key, std::string_view range_end, bool on_success) {
  // The request is not validated yet, so it may have any number of operations.
  constexpr size_t kPartsMax = 128;
  if (txn_parts_.empty()) NoteKeys(Kind::kTxn, key, range_end);
  const std::string_view prefix =
      txn_parts_.size() < kPartsMax ? TrafficPrefix(key, range_end) : "";
  if (txn_parts_.empty() || txn_parts_.back().prefix != prefix)
    txn_parts_.push_back({std::string(prefix), {}});
  return txn_parts_.back().branches[on_success ? 1 : 0];
}

}  // namespace raftkv::server
