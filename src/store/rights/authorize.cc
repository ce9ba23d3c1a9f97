#include "store/rights/authorize.h"

#include "common/etcd_errors.h"

namespace raftkv::store {
namespace {

using etcdserverpb::RequestOp;

Status Allow(bool allowed) { return allowed ? Status::Ok() : ErrPermissionDenied(); }

Status AuthorizeOp(const Rights& rights, const RequestOp& op) {
  switch (op.request_case()) {
    case RequestOp::kRequestRange:
      return Authorize(rights, op.request_range());
    case RequestOp::kRequestPut:
      return Authorize(rights, op.request_put());
    case RequestOp::kRequestDeleteRange:
      return Authorize(rights, op.request_delete_range());
    case RequestOp::kRequestTxn:
      return Authorize(rights, op.request_txn());
    case RequestOp::REQUEST_NOT_SET:
      return Status::Ok();  // it does nothing, and is refused as invalid
  }
  return ErrPermissionDenied();
}

}  // namespace

Status Authorize(const Rights& rights, const etcdserverpb::RangeRequest& request) {
  return Allow(rights.is_root || rights.reads.Covers(request.key(), request.range_end()));
}

Status Authorize(const Rights& rights, const etcdserverpb::PutRequest& request) {
  return Allow(rights.is_root || (rights.writes.Covers(request.key(), "") &&
                                  (!request.prev_kv() || rights.reads.Covers(request.key(), ""))));
}

Status Authorize(const Rights& rights, const etcdserverpb::DeleteRangeRequest& request) {
  return Allow(rights.is_root ||
               (rights.writes.Covers(request.key(), request.range_end()) &&
                (!request.prev_kv() || rights.reads.Covers(request.key(), request.range_end()))));
}

Status Authorize(const Rights& rights, const etcdserverpb::TxnRequest& request) {
  if (rights.is_root) return Status::Ok();
  for (const auto& compare : request.compare()) {
    RAFTKV_RETURN_IF_ERROR(Allow(rights.reads.Covers(compare.key(), compare.range_end())));
  }
  for (const auto* branch : {&request.success(), &request.failure()}) {
    for (const RequestOp& op : *branch) RAFTKV_RETURN_IF_ERROR(AuthorizeOp(rights, op));
  }
  return Status::Ok();
}

Status Authorize(const Rights& rights, const etcdserverpb::WatchCreateRequest& request) {
  // An empty key stands for the lowest one, as the hub takes it too.
  const std::string_view key = request.key().empty() ? std::string_view("\0", 1) : request.key();
  return Allow(rights.is_root || rights.reads.Covers(key, request.range_end()));
}

}  // namespace raftkv::store
