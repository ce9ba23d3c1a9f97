#include "server/peer/first_start_wait.h"

#include <algorithm>
#include <map>
#include <set>

#include "common/log.h"
#include "common/random_id.h"
#include "common/stop.h"
#include "raft.grpc.pb.h"
#include "server/net/peer_metadata.h"
#include "server/peer/peer_service.h"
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

// kUnimplemented: the member is of a version that does not know the question. kFailedPrecondition:
// this member was removed. kUnavailable: anything that may pass, or that only the operator can
// settle.
StatusOr<peer::v1::FirstStartResponse> AskAt(const FirstStartOptions& options,
                                             const MemberOptions& member, const Url& url,
                                             const std::stop_token& stop) {
  const auto stub = peer::v1::Peer::NewStub(options.dialer.ConnectToPeer(url));
  grpc::ClientContext context;
  AddPeerMetadata(&context, options.cluster, options.self, member.id, "");
  context.set_deadline(std::chrono::system_clock::now() + kFirstStartTimeout);
  const std::stop_callback cancel(stop, [&context] { context.TryCancel(); });
  peer::v1::FirstStartResponse response;
  const grpc::Status status = stub->FirstStart(&context, {}, &response);
  if (IsRemovedStatus(status)) return Status(Code::kFailedPrecondition, status.error_message());
  if (status.error_code() == grpc::StatusCode::FAILED_PRECONDITION) {
    return Status(Code::kUnavailable, ", which says: " + status.error_message());
  }
  if (status.error_code() == grpc::StatusCode::UNIMPLEMENTED)
    return Status(Code::kUnimplemented, "");
  // Without this, a refused certificate would look like a member that is not up yet.
  const size_t refusal = status.error_message().find(kGrpcRefusal);
  if (refusal != std::string::npos) {
    return Status(Code::kUnavailable, ", which is refused: " + status.error_message().substr(
                                                                   refusal + kGrpcRefusal.size()));
  }
  if (!status.ok()) return Status(Code::kUnavailable, "");
  return response;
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

Status LostDirectory(const MemberOptions& witness, NodeId self) {
  return {Code::kCorruption,
          "this member belongs to a cluster that has started already, as member " + witness.name +
              " says, and its data directory is gone. " + HowToReplaceLostMember(self) +
              ". If the cluster has never served a request, remove the data directories of all "
              "members instead and start them together"};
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
      if (taken.code() == Code::kFailedPrecondition) return LostDirectory(member, options.self);
      RAFTKV_RETURN_IF_ERROR(taken);
    } else if (answer.status().code() == Code::kUnimplemented) {
      // A version from before this question creates its database without asking.
      return LostDirectory(member, options.self);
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

Status WaitForFirstStart(const FirstStartOptions& options, const std::stop_token& stop) {
  std::set<NodeId> others;
  for (const MemberOptions& member : options.members) {
    if (member.id != options.self) others.insert(member.id);
  }
  RAFTKV_ASSIGN_OR_RETURN(const std::unique_ptr<wal::FirstStart> first,
                          wal::FirstStart::Open(options.record_path, others, RandomId()));
  if (first->may_start() && !options.take_origins) return Status::Ok();
  // The other members ask the same question meanwhile.
  PeerHandlers handlers;
  handlers.caller_rules = options.caller_rules;
  handlers.first_start = [&first](NodeId asker) { return first->Answer(asker); };
  handlers.etcd_origin = options.etcd_origin;
  // The database is not open yet: what is left with the lowest limit is enough.
  ConnectionLimit connections("peer", ShareDescriptors(kDescriptorsMin).peers_end);
  PeerService service(options.cluster, options.self, std::move(handlers));
  RAFTKV_RETURN_IF_ERROR(
      service.Listen(options.listen_peer_urls, /*event_loop=*/nullptr, &connections, options.tls));
  service.Start();

  OriginsByMember origins;
  if (options.take_origins) {
    RAFTKV_ASSIGN_OR_RETURN(origins, CompareOrigins(options, stop));
  }
  return AskUntilAllAnswer(
      "a new cluster starts once all of its members have been up together",
      [&] { return AskMissing(options, origins, first.get(), stop); },
      [&first] { return first->may_start(); }, stop);
}

}  // namespace raftkv::server
