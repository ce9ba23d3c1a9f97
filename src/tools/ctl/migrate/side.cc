#include "tools/ctl/migrate/side.h"

#include <algorithm>
#include <cstring>
#include <thread>
#include <utility>

#include "common/errors/wire_texts.h"
#include "tools/ctl/raise_revision.h"

namespace raftkv::tools::ctl {
namespace {

// An outage ends, and the operator can raise a quota. etcd reports some timeouts as UNKNOWN.
bool MayPass(grpc::StatusCode code) {
  return code == grpc::StatusCode::UNAVAILABLE || code == grpc::StatusCode::DEADLINE_EXCEEDED ||
         code == grpc::StatusCode::RESOURCE_EXHAUSTED || code == grpc::StatusCode::CANCELLED ||
         code == grpc::StatusCode::INTERNAL || code == grpc::StatusCode::UNKNOWN;
}

}  // namespace

Side Side::WithTimeout(std::chrono::milliseconds timeout) const {
  ClientOptions quick = options();
  quick.command_timeout = timeout;
  quick.explain_problems = false;
  return {name_, quick};
}

bool Side::WaitToRetry(const Status& failure) const {
  if (!on_failure_) return false;
  on_failure_(failure);
  std::this_thread::sleep_for(std::chrono::milliseconds(500));
  return true;
}

Status Side::Send(const Client::Rpc& rpc) {
  const std::vector<std::string>& endpoints = options().endpoints;
  for (;;) {
    const CallResult result = client_->ReadAtLength(
        endpoint_, [&rpc](const auto& channel, grpc::ClientContext* context, auto deadline) {
          context->set_deadline(deadline);
          return rpc(channel, context);
        });
    const auto used =
        static_cast<size_t>(std::ranges::find(endpoints, result.endpoint) - endpoints.begin());
    if (std::exchange(endpoint_, used) != used || result.verdict != Verdict::kDone)
      version_.clear();
    Status status = ToStatus(result);
    const bool is_too_large =
        status.reason() == Reason::kRequestTooLarge || status.reason() == Reason::kMessageTooLarge;
    if (status.ok() || !(is_too_large || MayPass(result.code))) return status;
    ++endpoint_;
    const char* const advice =
        is_too_large ? "; restart its members with a larger --max-request-bytes" : "";
    if (!WaitToRetry(status.WithMessage(status.message() + advice))) return status;
  }
}

Status Side::ToStatus(const CallResult& result) const {
  if (result.verdict == Verdict::kDone) return Status::Ok();
  const Reason reason = ReasonOfText(result.error);
  const bool exists = reason == Reason::kLeaseExists || reason == Reason::kUserExists ||
                      reason == Reason::kRoleExists;
  Code code = Code::kUnknown;
  if (result.code == grpc::StatusCode::FAILED_PRECONDITION) code = Code::kFailedPrecondition;
  if (result.code == grpc::StatusCode::UNIMPLEMENTED) code = Code::kUnimplemented;
  std::string message = "the " + name_ + ": " + result.error;
  // The usual advice is to delete keys, which would spoil the copy.
  if (reason == Reason::kNoSpace) {
    message +=
        "; give its members more disk space or a higher --quota-backend-bytes, but don't delete "
        "keys there";
  } else if (reason == Reason::kNoMemory) {
    message = "the " + name_ +
              "'s memory limit has no room for more long keys, leases or users; give its members "
              "more memory, but don't delete keys there";
  }
  return {exists ? Code::kAlreadyExists : code, std::move(message), reason};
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

StatusOr<std::vector<std::string>> Side::KeysOfLease(int64_t id) {
  // etcd answers calls about leases from what the member has applied. A linearizable read updates that.
  RAFTKV_RETURN_IF_ERROR(Header().status());
  etcdserverpb::LeaseTimeToLiveRequest request;
  request.set_id(id);
  request.set_keys(true);
  RAFTKV_ASSIGN_OR_RETURN(const auto response,
                          Call(&etcdserverpb::Lease::Stub::LeaseTimeToLive, request));
  return std::vector<std::string>(response.keys().begin(), response.keys().end());
}

StatusOr<std::vector<int64_t>> Side::ListLeases() {
  RAFTKV_RETURN_IF_ERROR(Header().status());  // as in KeysOfLease
  RAFTKV_ASSIGN_OR_RETURN(const auto list, Call(&etcdserverpb::Lease::Stub::LeaseLeases,
                                                etcdserverpb::LeaseLeasesRequest()));
  std::vector<int64_t> ids;
  for (const etcdserverpb::LeaseStatus& lease : list.leases()) ids.push_back(lease.id());
  return ids;
}

Status Side::Grant(int64_t id, int64_t ttl_s) {
  etcdserverpb::LeaseGrantRequest request;
  request.set_id(id);
  request.set_ttl(ttl_s);
  const Status status = Call(&etcdserverpb::Lease::Stub::LeaseGrant, request).status();
  return status.reason() == Reason::kLeaseExists ? Status::Ok() : status;
}

Status Side::Revoke(int64_t id) {
  etcdserverpb::LeaseRevokeRequest request;
  request.set_id(id);
  const Status status = Call(&etcdserverpb::Lease::Stub::LeaseRevoke, request).status();
  return status.reason() == Reason::kLeaseNotFound ? Status::Ok() : status;
}

StatusOr<bool> Side::RaiseAbove(int64_t revision) {
  StatusOr<bool> raised = RaiseRevisionAbove(client_.get(), revision);
  if (raised.ok()) return raised;
  return Status(Code::kUnknown, "the " + name_ + ": " + raised.status().message());
}

StatusOr<int64_t> Side::CompactAll() {
  RAFTKV_ASSIGN_OR_RETURN(const auto newest, Header());
  RAFTKV_RETURN_IF_ERROR(Compact(newest.revision()));
  return newest.revision();
}

Status Side::Compact(int64_t revision) {
  etcdserverpb::CompactionRequest request;
  request.set_revision(revision);
  const Status status = Call(&etcdserverpb::KV::Stub::Compact, request).status();
  return status.reason() == Reason::kCompacted ? Status::Ok() : status;
}

StatusOr<bool> Side::IsCompacted(int64_t revision) {
  etcdserverpb::RangeRequest request = KeyAt(kAllKeys, revision);
  request.set_count_only(true);
  const Status status = Range(request).status();
  if (status.ok() || status.reason() == Reason::kCompacted) return !status.ok();
  return status;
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

etcdserverpb::RangeRequest KeyAt(const std::string& key, int64_t revision) {
  etcdserverpb::RangeRequest request;
  request.set_key(key);
  request.set_revision(revision);
  return request;
}

StatusOr<etcdserverpb::RangeResponse> Side::Range(const etcdserverpb::RangeRequest& request) {
  return Call(&etcdserverpb::KV::Stub::Range, request);
}

StatusOr<etcdserverpb::TxnResponse> Side::ReadAll(const etcdserverpb::TxnRequest& reads) {
  // Early versions of etcd 3.5 panic if a client goes away during such a transaction (etcd's issue 14110).
  RAFTKV_ASSIGN_OR_RETURN(const bool is_affected, IsAtLeast("3.5"));
  RAFTKV_ASSIGN_OR_RETURN(const bool is_fixed, IsAtLeast("3.5.8"));
  if (!is_affected || is_fixed) return Call(&etcdserverpb::KV::Stub::Txn, reads);
  etcdserverpb::TxnResponse response;
  for (const etcdserverpb::RequestOp& read : reads.success()) {
    RAFTKV_ASSIGN_OR_RETURN(*response.add_responses()->mutable_response_range(),
                            Range(read.request_range()));
  }
  return response;
}

StatusOr<bool> Side::IsAtLeast(const char* version) {
  if (version_.empty()) {
    RAFTKV_ASSIGN_OR_RETURN(const auto status, Call(&etcdserverpb::Maintenance::Stub::Status,
                                                    etcdserverpb::StatusRequest()));
    version_ = status.version();
  }
  return strverscmp(version_.c_str(), version) >= 0;
}

}  // namespace raftkv::tools::ctl
