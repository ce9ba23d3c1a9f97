#include "tools/ctl/locks/contender.h"

#include "common/stop.h"
#include "tools/client/watch_client.h"
#include "tools/ctl/call.h"
#include "tools/ctl/requests.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

using etcdserverpb::KV;
using etcdserverpb::RangeRequest;
using etcdserverpb::RangeResponse;

StatusOr<RangeResponse> Range(Client* client, const RangeRequest& request) {
  return CallRead<KV>(client, &KV::Stub::Range, request);
}

RangeRequest FirstOf(const std::string& prefix, RangeRequest::SortOrder order) {
  RangeRequest request;
  request.set_key(prefix);
  request.set_range_end(PrefixEnd(prefix));
  request.set_sort_target(RangeRequest::CREATE);
  request.set_sort_order(order);
  request.set_limit(1);
  return request;
}

}  // namespace

Contender::Contender(Client* client, const Session* session, const std::string& name)
    : client_(client),
      session_(session),
      prefix_(name + "/"),
      key_(prefix_ + IdText(static_cast<uint64_t>(session->lease()))) {}

StatusOr<RangeResponse> Contender::Enter(const std::string& value, const std::stop_token& stop) {
  RAFTKV_RETURN_IF_ERROR(Put(value));
  for (;;) {
    if (stop.stop_requested()) return ErrStopRequested();
    RAFTKV_ASSIGN_OR_RETURN(const bool waited, WaitForPredecessor(stop));
    if (!waited) break;
  }
  // The lease may have run out while this waited, and the key with it.
  RangeRequest request;
  request.set_key(key_);
  RAFTKV_ASSIGN_OR_RETURN(RangeResponse own, Range(client_, request));
  if (own.kvs().empty() || own.kvs(0).create_revision() != created_) {
    return Status(Code::kFailedPrecondition, "the session expired while waiting");
  }
  return own;
}

Status Contender::Put(const std::string& value) {
  etcdserverpb::TxnRequest request;
  auto* compare = request.add_compare();
  compare->set_key(key_);
  compare->set_target(etcdserverpb::Compare::CREATE);
  compare->set_result(etcdserverpb::Compare::EQUAL);
  compare->set_create_revision(0);
  auto* put = request.add_success()->mutable_request_put();
  put->set_key(key_);
  put->set_value(value);
  put->set_lease(session_->lease());
  request.add_failure()->mutable_request_range()->set_key(key_);
  etcdserverpb::TxnResponse response;
  // The compare makes it safe to send again also where there are no sessions.
  const CallResult result = client_->Write(Bind<KV>(&KV::Stub::Txn, request, &response));
  if (result.verdict != Verdict::kDone) return {Code::kUnavailable, result.error};
  created_ = response.succeeded() ? response.header().revision()
                                  : response.responses(0).response_range().kvs(0).create_revision();
  return Status::Ok();
}

StatusOr<bool> Contender::WaitForPredecessor(const std::stop_token& stop) {
  RangeRequest request = FirstOf(prefix_, RangeRequest::DESCEND);
  request.set_max_create_revision(created_ - 1);
  RAFTKV_ASSIGN_OR_RETURN(const RangeResponse before, Range(client_, request));
  if (before.kvs().empty()) return false;
  etcdserverpb::WatchCreateRequest watch;
  watch.set_key(before.kvs(0).key());
  watch.set_start_revision(before.header().revision() + 1);
  watch.add_filters(etcdserverpb::WatchCreateRequest::NOPUT);
  const Status status = Watch(
      client_, watch, {[](const auto& response) { return response.events().empty(); }, {}}, stop);
  // Its deletion may have been compacted: the caller looks again anyway.
  if (!status.ok() && status.code() != Code::kOutOfRange) return status;
  return true;
}

StatusOr<RangeResponse> FindHolder(Client* client, const std::string& name) {
  return Range(client, FirstOf(name + "/", RangeRequest::ASCEND));
}

}  // namespace raftkv::tools::ctl
