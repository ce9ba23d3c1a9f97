#include "tools/ctl/migrate/side.h"

#include "common/errors/wire_texts.h"
#include "tools/ctl/raise_revision.h"

namespace raftkv::tools::ctl {

Status Side::ToStatus(const CallResult& result) const {
  if (result.verdict == Verdict::kDone) return Status::Ok();
  const Reason reason = ReasonOfText(result.error);
  const bool exists = reason == Reason::kLeaseExists || reason == Reason::kUserExists ||
                      reason == Reason::kRoleExists;
  Code code = Code::kUnknown;
  if (result.code == grpc::StatusCode::FAILED_PRECONDITION) code = Code::kFailedPrecondition;
  if (result.code == grpc::StatusCode::UNIMPLEMENTED) code = Code::kUnimplemented;
  return {exists ? Code::kAlreadyExists : code, "the " + name_ + ": " + result.error, reason};
}

Status Side::Write(const etcdserverpb::TxnRequest& request) {
  Status status = CallOnce(&etcdserverpb::KV::Stub::Txn, request).status();
  if (status.reason() != Reason::kSessionUnknown) return status;
  // The session has expired because there was nothing to write for long.
  client_ = std::make_unique<Client>(options(), Clock::Real());
  return CallOnce(&etcdserverpb::KV::Stub::Txn, request).status();
}

StatusOr<int64_t> Side::GrantedTtl(int64_t id) {
  etcdserverpb::LeaseTimeToLiveRequest request;
  request.set_id(id);
  RAFTKV_ASSIGN_OR_RETURN(const auto response,
                          Call(&etcdserverpb::Lease::Stub::LeaseTimeToLive, request));
  return response.grantedttl();
}

StatusOr<bool> Side::RaiseAbove(int64_t revision) {
  StatusOr<bool> raised = RaiseRevisionAbove(client_.get(), revision);
  if (raised.ok()) return raised;
  return Status(Code::kUnknown, "the " + name_ + ": " + raised.status().message());
}

StatusOr<int64_t> Side::CompactAll() {
  RAFTKV_ASSIGN_OR_RETURN(const auto newest, Header());
  etcdserverpb::CompactionRequest request;
  request.set_revision(newest.revision());
  const Status status = Call(&etcdserverpb::KV::Stub::Compact, request).status();
  const bool was_compacted = status.reason() == Reason::kCompacted;
  if (!status.ok() && !was_compacted) return status;
  return newest.revision();
}

StatusOr<etcdserverpb::ResponseHeader> Side::Header() {
  etcdserverpb::RangeRequest request;
  request.set_key(kAllKeys);
  request.set_count_only(true);
  RAFTKV_ASSIGN_OR_RETURN(const auto response, Call(&etcdserverpb::KV::Stub::Range, request));
  return response.header();
}

etcdserverpb::RangeRequest AllKeysAt(int64_t revision, int64_t limit) {
  etcdserverpb::RangeRequest request;
  request.set_key(kAllKeys);
  request.set_range_end(kAllKeys);
  request.set_revision(revision);
  request.set_limit(limit);
  request.set_skip_count(true);
  return request;
}

StatusOr<etcdserverpb::RangeResponse> Side::Range(const etcdserverpb::RangeRequest& request) {
  return Call(&etcdserverpb::KV::Stub::Range, request);
}

}  // namespace raftkv::tools::ctl
