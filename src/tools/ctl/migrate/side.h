// Makes calls to one of the two clusters of a migration, which may be etcd or raftkv.
#pragma once

#include <functional>
#include <string>

#include "common/status.h"
#include "tools/ctl/call.h"

namespace raftkv::tools::ctl {

// As both the key and the end of a range, this selects all keys.
inline const std::string kAllKeys(1, '\0');

// Every call blocks, and none is thread-safe. Errors say which cluster they come from. An error
// that says that something exists already has the code kAlreadyExists. gRPC's codes for a
// failed precondition and an unknown call are kept too.
class Side {
 public:
  template <typename Stub, typename Request, typename Response>
  using Method = grpc::Status (Stub::*)(grpc::ClientContext*, const Request&, Response*);

  // Creates a client for one cluster. `name` is "source" or "target".
  Side(std::string name, ClientOptions options)
      : name_(std::move(name)),
        client_(std::make_unique<Client>(std::move(options), Clock::Real())) {}

  // Makes a call that is harmless to repeat.
  template <typename Stub, typename Request, typename Response>
  StatusOr<Response> Call(Method<Stub, Request, Response> method, const Request& request) {
    Response response;
    RAFTKV_RETURN_IF_ERROR(
        ToStatus(client_->Read([&](const auto& channel, grpc::ClientContext* context) {
          return (Stub(channel).*method)(context, request, &response);
        })));
    return response;
  }

  // Makes a call in a session, so that raftkv applies it once however often it is sent.
  template <typename Stub, typename Request, typename Response>
  StatusOr<Response> CallOnce(Method<Stub, Request, Response> method, const Request& request) {
    Response response;
    RAFTKV_RETURN_IF_ERROR(
        ToStatus(client_->Write([&](const auto& channel, grpc::ClientContext* context) {
          return (Stub(channel).*method)(context, request, &response);
        })));
    return response;
  }

  // Writes in a session, so that raftkv applies it once however often it is sent.
  Status Write(const etcdserverpb::TxnRequest& request);

  // Works like RaiseRevisionAbove.
  StatusOr<bool> RaiseAbove(int64_t revision);

  // Compacts all history, and returns the newest revision.
  StatusOr<int64_t> CompactAll();

  // Returns the header of a linearizable read, which has the newest revision.
  StatusOr<etcdserverpb::ResponseHeader> Header();

  // Returns up to `limit` keys from `begin` on, as of `revision`; 0 is the newest.
  StatusOr<etcdserverpb::RangeResponse> Page(const std::string& begin, int64_t revision,
                                             int64_t limit);

  Client* client() { return client_.get(); }
  const ClientOptions& options() const { return client_->options(); }

 private:
  Status ToStatus(const CallResult& result) const;

  const std::string name_;
  std::unique_ptr<Client> client_;
};

}  // namespace raftkv::tools::ctl
