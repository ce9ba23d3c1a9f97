#include "server/api/locks/lock_api.h"

#include <memory>
#include <utility>

#include "server/api/locks/contend_call.h"

namespace raftkv::server {
namespace {

class LockCall final : public ContendCall {
  using ContendCall::ContendCall;

  bool Parse(Claim* claim) override {
    v3lockpb::LockRequest request;
    if (!call()->Parse(&request)) return false;
    claim->name = std::move(*request.mutable_name());
    claim->lease = request.lease();
    return true;
  }
  EncodedMessage Answer(const Place& place) override {
    v3lockpb::LockResponse response;
    *response.mutable_header() = place.owned;
    response.set_key(place.key);
    return Encode(response);
  }
  Status Expired() const override { return {Code::kUnknown, "mutex: session is expired"}; }
};

}  // namespace

void LockApi::Lock(StreamCall* call) { std::make_shared<LockCall>(call, parts_)->Start(); }

void LockApi::Unlock(v3lockpb::UnlockRequest request, const RequestContext& context,
                     Done<v3lockpb::UnlockResponse> done) {
  etcdserverpb::DeleteRangeRequest removal;
  removal.set_key(std::move(*request.mutable_key()));
  Call<etcdserverpb::DeleteRangeResponse>(
      *parts_->methods, "/etcdserverpb.KV/DeleteRange", std::move(removal), context,
      [done = std::move(done)](const Status& status, auto&& deleted) {
        v3lockpb::UnlockResponse response;
        *response.mutable_header() = std::move(*deleted.mutable_header());
        done(AsQueueError(status), std::move(response));
      });
}

}  // namespace raftkv::server
