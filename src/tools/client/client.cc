#include "tools/client/client.h"

#include <algorithm>
#include <random>
#include <string_view>
#include <thread>

#include <grpcpp/create_channel.h>
#include <grpcpp/security/credentials.h>
#include <grpcpp/support/channel_arguments.h>

#include "common/errors/wire_texts.h"
#include "common/formats/integer.h"
#include "common/url.h"
#include "rpc.grpc.pb.h"
#include "tls/credentials.h"
#include "tools/client/advice.h"
#include "tools/client/connection_problem.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

using std::chrono::duration_cast;
using std::chrono::milliseconds;
using std::chrono::system_clock;

class RealClock : public Clock {
 public:
  system_clock::time_point Now() override { return system_clock::now(); }
  void SleepFor(milliseconds duration) override { std::this_thread::sleep_for(duration); }
};

constexpr std::string_view kHttps = "https://";

const tls::CertificateFiles* CertificatesOf(const ClientOptions& options) {
  return options.certificates ? options.certificates.get() : tls::CertificateFiles::None();
}

// Since etcd 3.6, a learner refuses with a code that otherwise means that no member would serve the call.
grpc::StatusCode CodeOf(const grpc::Status& status) {
  const bool is_learner = ReasonOfText(status.error_message()) == Reason::kLearnerUnsupported;
  return is_learner ? grpc::StatusCode::UNAVAILABLE : status.error_code();
}

std::string Describe(const grpc::Status& status) {
  if (status.error_message().empty() && status.error_code() == grpc::StatusCode::UNIMPLEMENTED) {
    return "the server does not have this call; check that the endpoint is a client port, and not "
           "a peer port";
  }
  if (status.error_message().empty()) return "gRPC status " + std::to_string(status.error_code());
  const std::string_view advice = AdviceFor(status.error_message());
  return status.error_message() + (advice.empty() ? "" : ": ") + std::string(advice);
}

// "unix:2379" is a port of the host unix.
bool IsUnixEndpoint(const std::string& endpoint) {
  return (endpoint.starts_with("unix:") || endpoint.starts_with("unixs:")) &&
         endpoint.find_first_not_of("0123456789", endpoint.find(':') + 1) != std::string::npos;
}

Status CheckEndpoint(const std::string& endpoint, const std::string& as_given) {
  const size_t colon = endpoint.rfind(':');
  const bool has_port = colon != std::string::npos && colon > 0 &&
                        ParseInteger<uint16_t>(endpoint.substr(colon + 1)) > 0;
  if (!has_port || endpoint.find('/') != std::string::npos) {
    return InvalidArgument("endpoint '" + as_given + "' is not host:port");
  }
  return Status::Ok();
}

}  // namespace

Clock* Clock::Real() {
  static RealClock clock;
  return &clock;
}

StatusOr<std::vector<std::string>> ParseEndpoints(const std::string& list, bool tls_by_default) {
  std::vector<std::string> out;
  for (const std::string& as_given : SplitCommas(list)) {
    if (IsUnixEndpoint(as_given)) {
      RAFTKV_ASSIGN_OR_RETURN(const Url url, ParseUrl(as_given));
      out.push_back(url.ToString());
      continue;
    }
    std::string endpoint = as_given;
    const bool is_https = endpoint.starts_with(kHttps);
    const bool is_http = endpoint.starts_with("http://");
    if (is_https || is_http) endpoint.erase(0, endpoint.find("//") + 2);
    if (endpoint.ends_with('/')) endpoint.pop_back();
    RAFTKV_RETURN_IF_ERROR(CheckEndpoint(endpoint, as_given));
    const bool is_tls = is_https || (tls_by_default && !is_http);
    out.push_back(is_tls ? std::string(kHttps) + endpoint : endpoint);
  }
  if (out.empty()) return InvalidArgument("no endpoint is given; write one as host:port");
  return out;
}

std::string NewClientId() {
  std::random_device device;
  std::string bytes;
  while (bytes.size() < 16) bytes.push_back(static_cast<char>(device()));
  return Hex(bytes);
}

Client::Client(ClientOptions options, Clock* clock) : options_(std::move(options)), clock_(clock) {}

CallResult Client::Write(const Rpc& rpc) {
  ++sequence_;
  CallResult result = Call(CallKind::kWrite, options_.endpoints, rpc);
  // A first write that was refused may not have opened the session, and no later one can.
  if (sequence_ == 1 && result.verdict == Verdict::kFailed) {
    id_ = NewClientId();
    sequence_ = 0;
  }
  return result;
}

CallResult Client::ReadAtLength(size_t first_endpoint, const LongRpc& rpc) {
  std::vector<std::string> endpoints = options_.endpoints;
  const auto first = static_cast<ptrdiff_t>(first_endpoint % endpoints.size());
  std::rotate(endpoints.begin(), endpoints.begin() + first, endpoints.end());
  return Retry(CallKind::kRead, endpoints, rpc);
}

CallResult Client::Call(CallKind kind, const std::vector<std::string>& endpoints, const Rpc& rpc) {
  return Retry(kind, endpoints,
               [&rpc](const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context,
                      system_clock::time_point deadline) {
                 context->set_deadline(deadline);
                 return rpc(channel, context);
               });
}

CallResult Client::Retry(CallKind kind, const std::vector<std::string>& endpoints,
                         const LongRpc& rpc) {
  RetryPolicy policy(kind);
  CallResult result;
  if (!PrepareLogin(&result)) return result;
  bool has_new_login = false;
  std::string unreachable;  // the endpoint that the error is about, if there was no connection
  const auto deadline = clock_->Now() + options_.command_timeout;
  for (size_t attempt = 0;; ++attempt) {
    result.endpoint = endpoints[attempt % endpoints.size()];
    const auto dial_deadline = std::min(deadline, clock_->Now() + options_.dial_timeout);
    std::string dial_error;
    const auto channel = Dial(result.endpoint, dial_deadline, &dial_error);
    Verdict verdict;
    if (channel == nullptr) {
      verdict = policy.OnNotSent();
      // An answer from another endpoint says more than a connection that was refused.
      if (result.error.empty()) {
        result.error = dial_error;
        unreachable = result.endpoint;
      }
    } else {
      const auto remaining = duration_cast<milliseconds>(deadline - clock_->Now());
      grpc::ClientContext context;
      const auto attempt_deadline =
          clock_->Now() +
          policy.AttemptTimeout(options_.command_timeout, remaining, endpoints.size());
      if (kind == CallKind::kWrite && !policy.without_session()) {
        context.AddMetadata("raftkv-client", id_);
        context.AddMetadata("raftkv-sequence", std::to_string(sequence_));
      }
      grpc::Status status = Identify(channel, attempt_deadline, &context);
      if (!status.ok()) {
        verdict = policy.OnLoginFailed(CodeOf(status));
      } else {
        // A change is never sent again, so no time has to be kept for another endpoint.
        status = rpc(channel, &context, kind == CallKind::kChange ? deadline : attempt_deadline);
        if (!has_new_login && NeedsNewLogin(status)) {
          has_new_login = true;
          continue;
        }
        verdict = policy.OnStatus(CodeOf(status), status.error_message());
      }
      result.code = CodeOf(status);
      result.error = Describe(status);
      unreachable.clear();
    }
    const auto backoff = policy.Backoff(endpoints.size());
    if (verdict == Verdict::kRetry && clock_->Now() + backoff >= deadline) {
      verdict = policy.OnDeadline();
    }
    if (verdict != Verdict::kRetry) {
      result.verdict = verdict;
      if (verdict == Verdict::kDone) {
        result.error.clear();
      } else if (!unreachable.empty()) {
        result.error += Explain(unreachable);
      } else {
        ExplainTimeout(endpoints, &result);
      }
      return result;
    }
    if (backoff > milliseconds(0)) clock_->SleepFor(backoff);
  }
}

CallResult Client::Stream(const std::string& endpoint, const Rpc& rpc) {
  CallResult result;
  result.endpoint = endpoint;
  if (!PrepareLogin(&result)) return result;
  const auto channel = Dial(endpoint, clock_->Now() + options_.dial_timeout, &result.error);
  if (channel == nullptr) {
    result.error += Explain(endpoint);
    return result;
  }
  grpc::Status status;
  for (int attempt = 0; attempt < 2; ++attempt) {
    grpc::ClientContext context;
    status = Identify(channel, clock_->Now() + options_.command_timeout, &context);
    if (!status.ok()) break;
    status = rpc(channel, &context);
    if (!NeedsNewLogin(status)) break;
  }
  result.code = CodeOf(status);
  if (status.ok()) {
    result.verdict = Verdict::kDone;
  } else {
    result.error = Describe(status);
    ExplainTimeout({endpoint}, &result);
  }
  return result;
}

bool Client::PrepareLogin(CallResult* result) const {
  if (options_.login == nullptr) return true;
  const Status status = options_.login->Prepare();
  if (status.ok()) return true;
  result->error = status.message();
  result->code = grpc::StatusCode::UNAUTHENTICATED;
  return false;
}

grpc::Status Client::Identify(const std::shared_ptr<grpc::Channel>& channel,
                              system_clock::time_point deadline, grpc::ClientContext* context) {
  if (options_.login == nullptr) return grpc::Status::OK;
  return options_.login->Identify(channel, deadline, context);
}

bool Client::NeedsNewLogin(const grpc::Status& status) const {
  return !status.ok() && options_.login != nullptr &&
         options_.login->Expire(status.error_message());
}

std::shared_ptr<grpc::Channel> Client::NewChannel(const std::string& endpoint) {
  const bool is_tls = endpoint.starts_with(kHttps) || endpoint.starts_with("unixs://");
  if (is_tls && tls_ == nullptr) tls_ = tls::MakeChannelCredentials(CertificatesOf(options_));
  grpc::ChannelArguments arguments;
  // Every retry is this client's decision (RetryPolicy).
  arguments.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);
  // An http_proxy variable is for web pages, not for the nodes of a cluster.
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  // A call without a deadline must not wait for ever on a machine that went away.
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, 10'000);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, 10'000);
  // A channel made anew must not inherit the backoff of the one before.
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  arguments.SetMaxReceiveMessageSize(-1);
  arguments.SetMaxSendMessageSize(-1);
  const std::string target = IsUnixEndpoint(endpoint)
                                 ? tls::ChannelTarget(ParseUrl(endpoint).value(), &arguments)
                                 : "dns:///" + endpoint.substr(is_tls ? kHttps.size() : 0);
  return grpc::CreateCustomChannel(target, is_tls ? tls_ : grpc::InsecureChannelCredentials(),
                                   arguments);
}

std::string Client::Explain(const std::string& endpoint) const {
  if (!options_.explain_problems) return "";
  const std::string problem = FindConnectionProblem(
      endpoint, *CertificatesOf(options_), options_.dial_timeout, options_.tls_flag_prefix);
  return problem.empty() ? "" : ": " + problem;
}

// Nobody can log in without a majority. But anybody may make this call, and a member without a
// leader refuses it at once.
void Client::ExplainTimeout(const std::vector<std::string>& endpoints, CallResult* result) const {
  if (!options_.explain_problems || (result->code != grpc::StatusCode::DEADLINE_EXCEEDED &&
                                     result->code != grpc::StatusCode::UNAVAILABLE)) {
    return;
  }
  std::string leaderless;
  for (const std::string& endpoint : endpoints) {
    const auto channel = channels_.find(endpoint);
    if (channel == channels_.end()) continue;
    grpc::ClientContext context;
    context.set_deadline(clock_->Now() + std::min(options_.command_timeout, milliseconds(1000)));
    context.AddMetadata("hasleader", "true");
    etcdserverpb::MemberListResponse members;
    const grpc::Status status =
        etcdserverpb::Cluster::NewStub(channel->second)->MemberList(&context, {}, &members);
    if (status.ok()) return;
    if (ReasonOfText(status.error_message()) == Reason::kNoLeader) leaderless = endpoint;
  }
  if (leaderless.empty()) return;
  result->lacks_majority = true;
  result->error +=
      ": the majority is missing, so " + leaderless + " has no leader. " + kAdviceWithoutMajority;
}

std::shared_ptr<grpc::Channel> Client::Dial(const std::string& endpoint,
                                            system_clock::time_point deadline, std::string* error) {
  auto& channel = channels_[endpoint];
  if (channel == nullptr) channel = NewChannel(endpoint);
  // The channel itself would wait out its reconnect backoff; a refused connection is an answer.
  for (;;) {
    const grpc_connectivity_state state = channel->GetState(/*try_to_connect=*/true);
    if (state == GRPC_CHANNEL_READY) return channel;
    if (state == GRPC_CHANNEL_TRANSIENT_FAILURE || state == GRPC_CHANNEL_SHUTDOWN) {
      *error = "can't connect to " + endpoint;
      break;
    }
    if (!channel->WaitForStateChange(state, deadline)) {
      *error = "no connection to " + endpoint + " within the dial timeout";
      break;
    }
  }
  // A fresh channel next time: this one is in its backoff.
  channels_.erase(endpoint);
  return nullptr;
}

}  // namespace raftkv::tools::ctl
