#include "server/net/member_client.h"

#include <grpcpp/grpcpp.h>
#include <grpcpp/impl/client_unary_call.h>
#include <grpcpp/impl/codegen/proto_utils.h>
#include <grpcpp/impl/rpc_method.h>

#include "common/errors/wire_texts.h"
#include "common/etcd_errors.h"
#include "common/url.h"
#include "server/net/rpc_status.h"

namespace raftkv::server {

std::string ClientUrlOf(const etcdserverpb::Member& member) {
  for (const std::string& url : member.clienturls()) {
    if (url.starts_with("https:")) return url;
  }
  return member.clienturls().empty() ? "" : member.clienturls(0);
}

Status AskMember(const Dialer& dialer, const std::string& client_url, const char* method,
                 const std::string& token, const google::protobuf::Message& request,
                 google::protobuf::Message* response, std::chrono::milliseconds timeout) {
  const StatusOr<Url> url = ParseUrl(client_url);
  if (!url.ok()) return ErrNoLeader();
  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  const auto channel = dialer.Connect(*url, arguments);
  grpc::ClientContext call;
  call.AddMetadata(kForwardedMeta, "1");
  if (!token.empty()) call.AddMetadata("token", token);
  call.set_deadline(std::chrono::system_clock::now() + timeout);
  const grpc::Status status = grpc::internal::BlockingUnaryCall<google::protobuf::MessageLite,
                                                                google::protobuf::MessageLite>(
      channel.get(), grpc::internal::RpcMethod(method, grpc::internal::RpcMethod::NORMAL_RPC),
      &call, request, response);
  if (status.ok()) return Status::Ok();
  const auto& trailers = call.GetServerTrailingMetadata();
  const auto outcome = trailers.find(kOutcomeMeta);
  const bool known = outcome != trailers.end()
                         ? outcome->second != "unknown"
                         : status.error_code() == grpc::StatusCode::UNIMPLEMENTED;
  return {known ? FromGrpcCode(status.error_code()) : Code::kOutcomeUnknown, status.error_message(),
          ReasonOfText(status.error_message())};
}

}  // namespace raftkv::server
