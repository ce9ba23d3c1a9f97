#include "server/net/member_client.h"

#include <grpcpp/grpcpp.h>
#include <grpcpp/impl/client_unary_call.h>
#include <grpcpp/impl/codegen/proto_utils.h>
#include <grpcpp/impl/rpc_method.h>

#include "common/errors/wire_texts.h"
#include "common/etcd_errors.h"
#include "common/url.h"
#include "raft.grpc.pb.h"
#include "server/net/peer_metadata.h"
#include "server/net/rpc_status.h"

namespace raftkv::server {
namespace {

// Prefers a URL with TLS, because calls carry tokens.
std::string ClientUrlOf(const etcdserverpb::Member& member) {
  for (const std::string& url : member.clienturls()) {
    if (url.starts_with("https:")) return url;
  }
  return member.clienturls().empty() ? "" : member.clienturls(0);
}

}  // namespace

std::string ScopeOfRelay(NodeId to, std::string_view method, std::string_view request) {
  return std::to_string(to.value()).append(" ").append(method).append(" ").append(request);
}

Status AskAtClientUrl(const Dialer& dialer, const std::string& client_url, const MemberCall& call) {
  const StatusOr<Url> url = ParseUrl(client_url);
  if (!url.ok()) return ErrNoLeader();
  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  const auto channel = dialer.Connect(*url, arguments);
  grpc::ClientContext context;
  context.AddMetadata(kForwardedMeta, "1");
  if (const std::string token = call.token_for(""); !token.empty())
    context.AddMetadata("token", token);
  context.set_deadline(std::chrono::system_clock::now() + call.timeout);
  const grpc::Status status = grpc::internal::BlockingUnaryCall<google::protobuf::MessageLite,
                                                                google::protobuf::MessageLite>(
      channel.get(), grpc::internal::RpcMethod(call.method, grpc::internal::RpcMethod::NORMAL_RPC),
      &context, call.request, call.response);
  if (status.ok()) return Status::Ok();
  const auto& trailers = context.GetServerTrailingMetadata();
  const auto outcome = trailers.find(kOutcomeMeta);
  const bool known = outcome != trailers.end()
                         ? outcome->second != "unknown"
                         : status.error_code() == grpc::StatusCode::UNIMPLEMENTED;
  return {known ? FromGrpcCode(status.error_code()) : Code::kOutcomeUnknown, status.error_message(),
          ReasonOfText(status.error_message())};
}

Status MemberClient::Ask(const etcdserverpb::Member& member, const MemberCall& call,
                         std::string* asked) const {
  const NodeId to(member.id());
  const std::optional<Url> url = peer_url_of(to);
  if (!url) return ErrNoLeader();
  if (asked != nullptr) *asked = url->ToString();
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
  if (status.error_code() == grpc::StatusCode::UNIMPLEMENTED) {
    const std::string client_url = ClientUrlOf(member);
    if (asked != nullptr && !client_url.empty()) *asked = client_url;
    if (call.is_survey && has_client_tls && !request.token().empty() &&
        client_url.starts_with("http:")) {
      return {Code::kFailedPrecondition,
              "it was not asked, because it has no https:// client URL to protect your login",
              Reason::kLoginNeedsTls};
    }
    return AskAtClientUrl(clients, client_url, call);
  }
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
