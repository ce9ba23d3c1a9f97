#include "server/peer/first_start_wait.h"

#include <algorithm>
#include <map>
#include <set>

#include "common/errors/reason.h"
#include "common/formats/moment.h"
#include "common/log.h"
#include "common/log_pause.h"
#include "common/random_id.h"
#include "common/stop.h"
#include "raft.grpc.pb.h"
#include "rpc/connect.h"
#include "server/net/peer_metadata.h"
#include "server/peer/peer_service.h"
#include "server/peer/standing_codec.h"
#include "start/decide_rejoin.h"
#include "wal/first_start.h"

namespace raftkv::server {
namespace {

using Clock = std::chrono::steady_clock;

using OriginsByMember = std::map<NodeId, std::string>;

constexpr auto kLogEvery = std::chrono::seconds(10);

// How long to wait for one answer, and the pause between two rounds of questions.
constexpr auto kFirstStartTimeout = std::chrono::seconds(1);
constexpr auto kFirstStartPause = std::chrono::milliseconds(200);

// gRPC puts this before the reason for which the certificate of a server is refused.
constexpr std::string_view kGrpcRefusal = "verification check failed with error: ";

// Otherwise a wrong name would look like a member that is not up yet.
void WarnIfNameIsUnknown(const Url& url) {
  static auto* const pause = new LogPause;
  if (!rpc::LookUp(url).empty() || !pause->Over()) return;
  LogWarning(
      "the name {} does not resolve; if that lasts, correct it in --initial-cluster (in the Helm "
      "chart: clusterDomain)",
      url.host);
}

PeerHandlers HandlersOfFounder(const FirstStartOptions& options, const wal::FirstStart* record) {
  PeerHandlers handlers{.caller_rules = options.caller_rules,
                        .has_no_ids = record == nullptr,
                        .etcd_origin = options.etcd_origin};
  if (record != nullptr) handlers.first_start = std::bind_front(&wal::FirstStart::Answer, record);
  handlers.standing = [desk = options.desk](const peer::v1::StandingRequest& request) {
    start::Peer answer;
    if (desk != nullptr) desk->Tell(request.request_at(), &answer);
    return EncodeAnswer(answer, NowMs());
  };
  return handlers;
}

bool IsNoMember(const Status& refusal) {
  return refusal.reason() == Reason::kRemoved || refusal.reason() == Reason::kLeftOut;
}

// kFailedPrecondition: this member was removed. kUnavailable: anything that may pass, or that only
// the operator can settle.
StatusOr<peer::v1::FirstStartResponse> AskAt(const FirstStartOptions& options,
                                             const MemberOptions& member, const Url& url,
                                             const std::stop_token& stop) {
  auto answer = AskFirstStart(options.dialer, url, options.cluster, options.self, member.id, stop);
  const Status& status = answer.status();
  if (status.ok() || IsNoMember(status)) return answer;
  return Status(Code::kUnavailable,
                status.code() == Code::kUnavailable ? "" : ", " + status.message());
}

// Tries the member's URLs in turn.
StatusOr<peer::v1::FirstStartResponse> Ask(const FirstStartOptions& options,
                                           const MemberOptions& member,
                                           const std::stop_token& stop) {
  auto answer = AskAt(options, member, member.peer_url, stop);
  for (const Url& url : member.more_peer_urls) {
    if (answer.status().code() == Code::kUnavailable) answer = AskAt(options, member, url, stop);
  }
  return answer;
}

// Asks every member whose answer is missing, once. Returns those that gave none, for the log.
StatusOr<std::string> AskMissing(const FirstStartOptions& options, const OriginsByMember& origins,
                                 wal::FirstStart* first, const std::stop_token& stop) {
  const std::set<NodeId> missing = first->missing();
  std::string waiting_for;
  for (const MemberOptions& member : options.members) {
    if (!missing.contains(member.id)) continue;
    if (stop.stop_requested()) return ErrStopRequested();
    const auto answer = Ask(options, member, stop);
    if (answer.ok() && origins.contains(member.id) &&
        origins.at(member.id) != answer->etcd_origin()) {
      return Status(Code::kFailedPrecondition, "etcd has run on member " + member.name +
                                                   " while this one waited; start this one again");
    } else if (answer.ok()) {
      const Status taken = first->Take(
          member.id, {answer->directory(), answer->started(), answer->asker_directory()});
      if (taken.code() == Code::kFailedPrecondition) {
        return start::ErrLostDirectory(member.name);
      }
      RAFTKV_RETURN_IF_ERROR(taken);
    } else if (answer.status().code() == Code::kFailedPrecondition) {
      return answer.status();
    } else {
      waiting_for += (waiting_for.empty() ? "" : "; ") + member.name + " (" +
                     member.peer_url.ToString() + ")" + answer.status().message();
    }
  }
  return waiting_for;
}

// Asks every other member for its origin, once. Returns those that gave none, for the log. Answers of
// earlier rounds don't count, because etcd may have run on that member since.
StatusOr<std::string> AskForOrigins(const FirstStartOptions& options, OriginsByMember* origins,
                                    const std::stop_token& stop) {
  origins->clear();
  std::string waiting_for;
  for (const MemberOptions& member : options.members) {
    if (member.id == options.self) continue;
    const auto answer = Ask(options, member, stop);
    if (answer.status().code() == Code::kFailedPrecondition) return answer.status();
    if (answer.ok() && !answer->etcd_origin().empty()) {
      (*origins)[member.id] = answer->etcd_origin();
    } else {
      waiting_for += (waiting_for.empty() ? "" : "; ") + member.name + " (" +
                     member.peer_url.ToString() + ")" + answer.status().message();
    }
  }
  return waiting_for;
}

// `ask` returns the members that have not answered, for the log.
Status AskUntilAllAnswer(const char* why, const std::function<StatusOr<std::string>()>& ask,
                         const std::function<bool()>& is_done, const std::stop_token& stop) {
  Clock::time_point log_at = Clock::now() + kLogEvery / 10;
  while (true) {
    RAFTKV_ASSIGN_OR_RETURN(const std::string waiting_for, ask());
    if (is_done()) return Status::Ok();
    if (Clock::now() >= log_at) {
      LogInfo("{}; waiting for {}", why, waiting_for);
      log_at = Clock::now() + kLogEvery;
    }
    if (WaitForStop(stop, kFirstStartPause)) return ErrStopRequested();
  }
}

StatusOr<OriginsByMember> CompareOrigins(const FirstStartOptions& options,
                                         const std::stop_token& stop) {
  OriginsByMember origins;
  RAFTKV_RETURN_IF_ERROR(AskUntilAllAnswer(
      "the cluster goes on once raftkvd has replaced etcd on all of its voting members",
      [&] { return AskForOrigins(options, &origins, stop); },
      [&] { return origins.size() + 1 == options.members.size(); }, stop));
  const Status taken = options.take_origins(origins);
  if (taken.ok()) return origins;
  // Lets the others hear this member too, so that they give the reason instead of waiting.
  WaitForStop(stop, kFirstStartTimeout + 2 * kFirstStartPause);
  return taken;
}

}  // namespace

StatusOr<peer::v1::FirstStartResponse> AskFirstStart(const Dialer& dialer, const Url& url,
                                                     ClusterId cluster, NodeId self, NodeId member,
                                                     const std::stop_token& stop) {
  peer::v1::FirstStartResponse response;
  const auto deadline = std::chrono::system_clock::now() + kFirstStartTimeout;
  const auto attempt = [&](const std::shared_ptr<grpc::Channel>& channel) {
    grpc::ClientContext context;
    AddPeerMetadata(&context, cluster, self, member, "");
    context.set_deadline(deadline);
    const std::stop_callback cancel(stop, [&context] { context.TryCancel(); });
    return peer::v1::Peer::Stub(channel).FirstStart(&context, {}, &response);
  };
  const grpc::Status call = dialer.CallPeer(url, /*is_repeatable=*/true, attempt);
  // Not after a timeout: the name server may hang, and nothing could interrupt the wait for it.
  if (call.error_code() == grpc::StatusCode::UNAVAILABLE) WarnIfNameIsUnknown(url);
  const Status status = FromPeerStatus(call, "");
  // A running member says this if it has no record of its first start.
  if (status.code() == Code::kUnimplemented) response.set_started(true);
  if (status.ok() || response.started()) return response;
  if (IsNoMember(status)) return status;
  if (status.code() == Code::kFailedPrecondition) {
    return status.WithMessage("which says: " + status.message());
  }
  // Without this, a refused certificate would look like a member that is not up yet.
  const size_t refusal = status.message().find(kGrpcRefusal);
  if (refusal != std::string::npos) {
    return Status(Code::kFailedPrecondition,
                  "which is refused: " + status.message().substr(refusal + kGrpcRefusal.size()));
  }
  return Status(Code::kUnavailable, "asking " + url.ToString() + ": " + status.message());
}

// The database is not open yet: what is left with the lowest limit is enough.
FounderService::FounderService(const FirstStartOptions& options, const wal::FirstStart* record)
    : connections_("peer", ShareDescriptors(kDescriptorsMin).peers_end),
      service_(options.cluster, options.self, HandlersOfFounder(options, record)) {}

Status FounderService::Start(const FirstStartOptions& options) {
  RAFTKV_RETURN_IF_ERROR(service_.Listen(options.listen_peer_urls, /*event_loop=*/nullptr,
                                         &connections_, options.tls));
  service_.Start();
  return Status::Ok();
}

Status WaitForFirstStart(const FirstStartOptions& options, const std::stop_token& stop) {
  std::set<NodeId> others;
  for (const MemberOptions& member : options.members) {
    if (member.id != options.self) others.insert(member.id);
  }
  RAFTKV_ASSIGN_OR_RETURN(const std::unique_ptr<wal::FirstStart> first,
                          wal::FirstStart::Open(options.record_path, others, RandomId()));
  // The other members ask the same question meanwhile.
  FounderService service(options, first.get());
  RAFTKV_RETURN_IF_ERROR(service.Start(options));
  RAFTKV_ASSIGN_OR_RETURN(const OriginsByMember origins, CompareOrigins(options, stop));
  return AskUntilAllAnswer(
      "a new cluster starts once all of its members have been up together",
      [&] { return AskMissing(options, origins, first.get(), stop); },
      [&first] { return first->may_start(); }, stop);
}

}  // namespace raftkv::server
