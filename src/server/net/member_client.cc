#include "server/net/member_client.h"

#include <grpcpp/grpcpp.h>

#include "common/errors/wire_texts.h"
#include "common/etcd_errors.h"
#include "common/url.h"
#include "raft.grpc.pb.h"
#include "server/net/peer_metadata.h"
#include "server/net/rpc_status.h"

namespace raftkv::server {

std::string ScopeOfRelay(NodeId to, std::string_view method, std::string_view request) {
  return std::to_string(to.value()).append(" ").append(method).append(" ").append(request);
}

Status MemberClient::Ask(const etcdserverpb::Member& member, const MemberCall& call) const {
  const NodeId to(member.id());
  const std::optional<Url> url = peer_url_of(to);
  if (!url) return ErrNoLeader();
  peer::v1::RelayRequest request;
  request.set_method(call.method);
  request.set_request(call.request.SerializeAsString());
  request.set_token(call.token_for(ScopeOfRelay(to, call.method, request.request())));
  peer::v1::RelayResponse response;
  const auto deadline = std::chrono::system_clock::now() + call.timeout;
  const auto attempt = [&](const std::shared_ptr<grpc::Channel>& channel) {
    grpc::ClientContext context;
    AddPeerMetadata(&context, cluster, self, to, "");
    context.set_deadline(deadline);
    return peer::v1::Peer::Stub(channel).Relay(&context, request, &response);
  };
  const grpc::Status status = peers.CallPeer(*url, call.is_repeatable, attempt);
  if (!status.ok()) {
    // Such refusals are about this member, and say nothing about the user's request.
    const bool is_refused = FromPeerStatus(status, "").code() == Code::kFailedPrecondition;
    return {is_refused ? Code::kUnavailable : Code::kOutcomeUnknown, status.error_message()};
  }
  if (response.code() != grpc::StatusCode::OK) {
    const Code code = response.code() > grpc::StatusCode::UNAUTHENTICATED
                          ? Code::kUnknown
                          : FromGrpcCode(static_cast<grpc::StatusCode>(response.code()));
    return {response.is_outcome_unknown() ? Code::kOutcomeUnknown : code, response.error(),
            ReasonOfText(response.error())};
  }
  if (call.response->ParseFromString(response.response())) return Status::Ok();
  return {Code::kOutcomeUnknown, "raftkv: the response of another member can't be read"};
}

}  // namespace raftkv::server
