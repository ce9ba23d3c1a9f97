// Makes calls to one of the two clusters of a migration, which may be etcd or raftkv.
#pragma once

#include <functional>
#include <string>
#include <vector>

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

  // Returns another client for the same cluster, which another thread can use.
  Side WithTimeout(std::chrono::milliseconds timeout) const;

  // From now on, a call that is harmless to repeat is repeated for as long as it fails for a reason that
  // time or the operator can remove. `on_failure` hears of each failure.
  void KeepTrying(std::function<void(const Status&)> on_failure) {
    on_failure_ = std::move(on_failure);
  }
  // If this side keeps trying: reports the failure, waits a moment, and returns true.
  bool WaitToRetry(const Status& failure) const;

  // Makes a call that is harmless to repeat.
  template <typename Stub, typename Request, typename Response>
  StatusOr<Response> Call(Method<Stub, Request, Response> method, const Request& request) {
    return CallBy(&Side::Send, method, request);
  }
  Status Send(const Client::Rpc& rpc);

  // Makes a call in a session, so that raftkv applies it once however often it is sent.
  template <typename Stub, typename Request, typename Response>
  StatusOr<Response> CallOnce(Method<Stub, Request, Response> method, const Request& request) {
    return CallBy(&Side::SendOnce, method, request);
  }

  // Writes in a session, so that raftkv applies it once however often it is sent.
  Status Write(const etcdserverpb::TxnRequest& request);

  // Works like RaiseRevisionAbove.
  StatusOr<bool> RaiseAbove(int64_t revision);

  // Compacts all history, and returns the newest revision.
  StatusOr<int64_t> CompactAll();
  Status Compact(int64_t revision);
  StatusOr<bool> IsCompacted(int64_t revision);

  // Returns the header of a linearizable read, which has the newest revision.
  StatusOr<etcdserverpb::ResponseHeader> Header();

  // Returns the TTL with which a lease was granted, in seconds; 0 if there is no such lease.
  StatusOr<int64_t> GrantedTtl(int64_t id);
  StatusOr<std::vector<std::string>> KeysOfLease(int64_t id);
  StatusOr<std::vector<int64_t>> ListLeases();
  // These two also succeed if there is nothing to do, as after an attempt whose response was lost.
  Status Grant(int64_t id, int64_t ttl_s);
  Status Revoke(int64_t id);

  StatusOr<etcdserverpb::RangeResponse> Range(const etcdserverpb::RangeRequest& request);

  // Runs a transaction that consists of ranges at a fixed revision.
  StatusOr<etcdserverpb::TxnResponse> ReadAll(const etcdserverpb::TxnRequest& reads);

  // Returns whether the member in use runs this version of etcd's API, or a later one.
  StatusOr<bool> IsAtLeast(const char* version);

  const std::string& name() const { return name_; }
  Client* client() { return client_.get(); }
  const ClientOptions& options() const { return client_->options(); }

 private:
  template <typename Stub, typename Request, typename Response>
  StatusOr<Response> CallBy(Status (Side::*send)(const Client::Rpc&),
                            Method<Stub, Request, Response> method, const Request& request) {
    Response response;
    const Client::Rpc rpc = [&](const auto& channel, grpc::ClientContext* context) {
      return (Stub(channel).*method)(context, request, &response);
    };
    RAFTKV_RETURN_IF_ERROR((this->*send)(rpc));
    return response;
  }

  Status SendOnce(const Client::Rpc& rpc) { return ToStatus(client_->Write(rpc)); }
  Status ToStatus(const CallResult& result) const;

  std::string name_;
  std::unique_ptr<Client> client_;
  size_t endpoint_ = 0;  // the last one that responded; a hung member then delays only one call
  std::string version_;  // of that member; empty: not asked yet
  std::function<void(const Status&)> on_failure_;
};

// Returns a request for all keys, which need not be counted.
etcdserverpb::RangeRequest AllKeysAt(int64_t revision, int64_t limit = 0);
etcdserverpb::RangeRequest KeyAt(const std::string& key, int64_t revision);

}  // namespace raftkv::tools::ctl
