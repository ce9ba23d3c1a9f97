// Connects to endpoints and makes calls. Retries a call where that is safe.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include <grpcpp/channel.h>
#include <grpcpp/client_context.h>
#include <grpcpp/security/credentials.h>

#include "common/status.h"
#include "tls/certificate_files.h"
#include "tools/client/login.h"
#include "tools/client/retry_policy.h"

namespace raftkv::tools::ctl {

// Tells the time and sleeps. Tests replace it, so that they need not wait.
class Clock {
 public:
  virtual ~Clock() = default;
  virtual std::chrono::system_clock::time_point Now() = 0;
  virtual void SleepFor(std::chrono::milliseconds duration) = 0;
  static Clock* Real();
};

struct ClientOptions {
  // At least one endpoint: host:port, or https://host:port for TLS (see ParseEndpoints).
  std::vector<std::string> endpoints;
  // The certificates for TLS. They must stay valid a moment longer than the client, because gRPC's
  // threads may still use them. If null, the client presents no certificate and trusts the
  // system's CAs.
  std::shared_ptr<const tls::CertificateFiles> certificates;
  // The user who makes the calls. If null, the client does not log in. Clients may share it.
  std::shared_ptr<Login> login;
  // If no connection can be made or no answer comes, find out why and add it to the error. That may
  // take a few seconds.
  bool explain_problems = false;
  std::string tls_flag_prefix = "--";  // what those explanations put before cacert, cert and key
  std::chrono::milliseconds dial_timeout{2000};
  std::chrono::milliseconds command_timeout{5000};  // for the whole call, with its retries
};

// Parses a list such as "a:1,http://b:2,https://c:3" into ClientOptions::endpoints. Returns
// kInvalidArgument if one is wrong. `tls_by_default` says whether endpoints without http:// or
// https:// use TLS.
StatusOr<std::vector<std::string>> ParseEndpoints(const std::string& list,
                                                  bool tls_by_default = false);

// Returns 128 random bits as 32 hex digits.
std::string NewClientId();

inline constexpr char kAdviceWithoutMajority[] =
    "Start the members that are down, or repair the network between them. If a majority is lost "
    "for good, run 'raftkvctl recover' on a survivor's machine.";

struct CallResult {
  Verdict verdict = Verdict::kFailed;  // never kRetry
  std::string error;                   // a message for people, unless kDone
  std::string endpoint;                // the last one asked
  // The status code of the last server that answered; UNAVAILABLE if none did, UNAUTHENTICATED if
  // no password was given.
  grpc::StatusCode code = grpc::StatusCode::UNAVAILABLE;
  bool lacks_majority = false;  // it failed, and no member that answers knows a leader
};

// Makes calls to a cluster's endpoints. Calls block. Not thread-safe.
class Client {
 public:
  // Makes one attempt on an open connection. The context carries the attempt's deadline and
  // metadata.
  using Rpc = std::function<grpc::Status(const std::shared_ptr<grpc::Channel>& channel,
                                         grpc::ClientContext* context)>;

  // Makes one attempt that may last as long as it makes progress. The context has no deadline;
  // `deadline` says when to give up if nothing has come.
  using LongRpc = std::function<grpc::Status(const std::shared_ptr<grpc::Channel>& channel,
                                             grpc::ClientContext* context,
                                             std::chrono::system_clock::time_point deadline)>;

  // Creates a client. `clock` must outlive it.
  Client(ClientOptions options, Clock* clock);

  // Tries the endpoints in turn until one succeeds, an error is final, or the time is up.
  CallResult Read(const Rpc& rpc) { return Call(CallKind::kRead, options_.endpoints, rpc); }
  // Works like Read, but leaves the deadline to `rpc`, and begins at the endpoint with this index,
  // modulo their number.
  CallResult ReadAtLength(size_t first_endpoint, const LongRpc& rpc);
  // Works like Read, for a write. All attempts carry the same session and sequence number, so the
  // servers apply it only once.
  CallResult Write(const Rpc& rpc);
  // Sends a change that has no session to the first endpoint that can be reached. Never resends it.
  CallResult Change(const Rpc& rpc) { return Call(CallKind::kChange, options_.endpoints, rpc); }
  // Sends a change that has no session to one endpoint. Never resends it.
  CallResult Once(const std::string& endpoint, const Rpc& rpc) {
    return Call(CallKind::kOnce, {endpoint}, rpc);
  }
  // Asks one endpoint about itself, once.
  CallResult Probe(const std::string& endpoint, const Rpc& rpc) {
    return Call(CallKind::kProbe, {endpoint}, rpc);
  }

  // Calls one endpoint without a deadline, for example to stream a snapshot. Tries a second time
  // only if the login has expired. Keepalive pings detect a server that is gone.
  CallResult Stream(const std::string& endpoint, const Rpc& rpc);

  const ClientOptions& options() const { return options_; }
  Clock* clock() const { return clock_; }

 private:
  CallResult Call(CallKind kind, const std::vector<std::string>& endpoints, const Rpc& rpc);
  CallResult Retry(CallKind kind, const std::vector<std::string>& endpoints, const LongRpc& rpc);
  // Gets the password if the client logs in. If there is none, returns false and puts the reason
  // into `result`.
  bool PrepareLogin(CallResult* result) const;
  // Logs in if necessary, and adds the token to the context.
  grpc::Status Identify(const std::shared_ptr<grpc::Channel>& channel,
                        std::chrono::system_clock::time_point deadline,
                        grpc::ClientContext* context);
  // Returns whether an attempt failed only because the login has expired.
  bool NeedsNewLogin(const grpc::Status& status) const;
  // Returns an open connection, or null with the reason in `error`.
  std::shared_ptr<grpc::Channel> Dial(const std::string& endpoint,
                                      std::chrono::system_clock::time_point deadline,
                                      std::string* error);
  std::shared_ptr<grpc::Channel> NewChannel(const std::string& endpoint);
  // Returns the reason why there was no connection to an endpoint, to be added to the error.
  std::string Explain(const std::string& endpoint) const;
  // Adds to the error of a call that got no answer in time, if a missing majority is the reason.
  void ExplainTimeout(const std::vector<std::string>& endpoints, CallResult* result) const;

  const ClientOptions options_;
  Clock* const clock_;
  std::shared_ptr<grpc::ChannelCredentials> tls_;  // created for the first endpoint that needs them
  std::string id_ = NewClientId();                 // names the session of its writes
  uint64_t sequence_ = 0;
  std::map<std::string, std::shared_ptr<grpc::Channel>> channels_;
};

}  // namespace raftkv::tools::ctl
