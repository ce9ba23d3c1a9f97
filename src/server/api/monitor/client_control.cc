// Implements the calls of ActivityApi with which an operator acts on a client.
#include <utility>
#include <vector>

#include "common/events/events.h"
#include "common/formats/terminal.h"
#include "server/api/monitor/activity_api.h"

namespace raftkv::server {

void ActivityApi::Disconnect(raftkvpb::DisconnectRequest request, const RequestContext& context,
                             Done<raftkvpb::DisconnectResponse> done) {
  if (!raftkvpb::ClientLimit::Kind_IsValid(request.kind()) || request.name().empty() ||
      request.name().size() > store::kRuleNameBytesMax) {
    return done(InvalidArgument("raftkv: name a user, a certificate or an address"), {});
  }
  Survey<raftkvpb::DisconnectResponse>(request.only_own(), context, std::move(done), [=, this] {
    raftkvpb::DisconnectResponse response = DisconnectHere(request, context);
    if (!request.only_own()) DisconnectAtOthers(request, context, &response);
    return response;
  });
}

raftkvpb::DisconnectResponse ActivityApi::DisconnectHere(const raftkvpb::DisconnectRequest& request,
                                                         const RequestContext& context) {
  const size_t closed = parts_.recorder->room()->Disconnect(
      [&request](const rpc::ConnectionOwner& owner) {
        return NameByKind(owner, request.kind()) == request.name();
      },
      /*spared=*/context.client == nullptr ? nullptr : context.client->slot());
  if (closed > 0 || !request.only_own()) {
    LogEvent(EventKind::kNetwork, LogLevel::kWarning, "{} has disconnected {}, connections={}",
             context.caller ? EscapeControls(context.caller->user) : "an operator",
             DescribeClient(request.kind(), request.name()), closed);
  }
  raftkvpb::DisconnectResponse response;
  parts_.path->FillHeader(response.mutable_header());
  raftkvpb::ClosedConnections* const own = response.add_closed();
  own->set_member(EscapeControls(parts_.name));
  own->set_connections(closed);
  return response;
}

void ActivityApi::DisconnectAtOthers(raftkvpb::DisconnectRequest request,
                                     const RequestContext& context,
                                     raftkvpb::DisconnectResponse* response) {
  request.set_only_own(true);
  for (const auto& part : parts_.monitor->SurveyFor(context).Collect<raftkvpb::DisconnectResponse>(
           "/raftkvpb.Activity/Disconnect", request)) {
    response->mutable_closed()->MergeFrom(part.closed());
    response->mutable_missing()->MergeFrom(part.missing());
  }
}

StatusOr<raftkvpb::LimitsResponse> ActivityApi::Limits(
    const raftkvpb::LimitsRequest& /*request*/) const {
  raftkvpb::LimitsResponse response;
  const std::shared_ptr<const store::Rules> rules = parts_.store->rules();
  for (const auto& [client, limit] : rules->client_limits) *response.add_limits() = limit;
  return response;
}

}  // namespace raftkv::server
