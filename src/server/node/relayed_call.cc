#include "server/node/relayed_call.h"

#include <utility>

#include "common/etcd_errors.h"
#include "server/net/member_client.h"
#include "server/net/rpc_status.h"

namespace raftkv::server {
namespace {

// The largest of these requests lists the URLs or names of some members.
constexpr size_t kRelayedBytesMax = 1 << 20;

// Deletes itself when it is finished.
class RelayedCall final : public ServerCall {
 public:
  RelayedCall(std::string request, std::function<void(const peer::v1::RelayResponse&)> done)
      : request_(std::move(request)), done_(std::move(done)) {}

  bool Read(google::protobuf::Message* request) override {
    return request->ParseFromString(request_);
  }

 private:
  void OnFinish(const Status& status, AnyResponse* response) override {
    peer::v1::RelayResponse relayed;
    if (status.ok()) relayed.set_response(Join(response->Encode()));
    relayed.set_code(ToGrpcCode(status.code()));
    relayed.set_error(status.message());
    relayed.set_is_outcome_unknown(status.code() == Code::kOutcomeUnknown);
    const auto done = std::move(done_);
    delete this;
    done(relayed);
  }

  const std::string request_;
  std::function<void(const peer::v1::RelayResponse&)> done_;
};

}  // namespace

void ServeRelayed(const Methods& methods, NodeId self, const peer::v1::RelayRequest& request,
                  const std::string& address,
                  std::function<void(const peer::v1::RelayResponse&)> done) {
  const bool fits = request.ByteSizeLong() <= kRelayedBytesMax;
  auto* const call = new RelayedCall(fits ? request.request() : "", std::move(done));
  const Method* const method = FindMethod(methods, request.method());
  if (!fits) return call->Finish(ErrRequestTooLarge(), nullptr);
  if (method == nullptr || !method->Has(kRelayed))
    return call->Finish({Code::kUnimplemented, "members don't relay this call"}, nullptr);
  call->context.forwarded = true;
  call->context.credentials = {.token = request.token(),
                               .address = address,
                               .scope = ScopeOfRelay(self, request.method(), request.request())};
  method->serve(call);
}

}  // namespace raftkv::server
