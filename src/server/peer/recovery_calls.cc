#include "server/peer/recovery_calls.h"

#include <grpcpp/impl/client_unary_call.h>
#include <grpcpp/impl/codegen/proto_utils.h>
#include <grpcpp/impl/rpc_method.h>

#include <algorithm>
#include <chrono>
#include <future>
#include <thread>

#include "backup/place/open_place.h"
#include "common/errors/reason.h"
#include "common/random_id.h"
#include "common/stop.h"
#include "datadir/old_members.h"
#include "raft.grpc.pb.h"
#include "rpc.pb.h"
#include "server/net/peer_metadata.h"
#include "server/peer/first_start_wait.h"
#include "server/peer/standing_codec.h"

namespace raftkv::server {
namespace {

constexpr std::chrono::milliseconds kQuestionPatience(2000);
// A change of members takes a round of Raft, and may wait for an election.
constexpr auto kHealCallPatience = std::chrono::seconds(8);

template <typename Request, typename Response>
grpc::Status CallPeer(const Dialer& dialer, const std::stop_token& stop, const Url& url,
                      std::chrono::milliseconds patience,
                      grpc::Status (peer::v1::Peer::Stub::*method)(grpc::ClientContext*,
                                                                   const Request&, Response*),
                      const Request& request, Response* response) {
  const auto deadline = std::chrono::system_clock::now() + patience;
  return dialer.CallPeer(
      url, /*is_repeatable=*/true, [&](const std::shared_ptr<grpc::Channel>& channel) {
        peer::v1::Peer::Stub stub(channel);
        grpc::ClientContext context;
        context.AddMetadata(kPeerMetaVersion, kPeerProtocolVersion);
        context.set_deadline(deadline);
        const std::stop_callback cancel(stop, [&context] { context.TryCancel(); });
        return (stub.*method)(&context, request, response);
      });
}

}  // namespace

StatusOr<std::vector<start::Peer>> RecoveryCalls::Ask(const start::Questions& questions) {
  std::stop_source give_up;
  const std::stop_callback on_stop(stop_, [&give_up] { give_up.request_stop(); });
  const Patience patience{kQuestionPatience / (questions.is_urgent ? 2 : 1), give_up.get_token()};
  std::vector<std::future<start::Peer>> asked;
  asked.reserve(questions.urls.size());
  for (const std::string& url : questions.urls) {
    asked.push_back(
        std::async(std::launch::async, [&] { return AskAt(url, questions, patience); }));
  }
  std::vector<start::Peer> peers;
  peers.reserve(asked.size());
  for (auto& each : asked) {
    while (each.wait_for(std::chrono::milliseconds(50)) != std::future_status::ready) {
      if (questions.gives_way && questions.gives_way()) give_up.request_stop();
    }
    peers.push_back(each.get());
  }
  if (give_up.stop_requested()) return ErrStopRequested();
  return peers;
}

// A recovery must not make a second cluster only because the links between the members are cut. So it
// looks at the client URL of a member whose peer URL is silent. The two waits overlap, because a machine
// that is gone answers neither.
start::Peer RecoveryCalls::AskAt(const std::string& text, const start::Questions& questions,
                                 const Patience& patience) {
  const auto client_url = questions.client_urls.find(text);
  if (!questions.own || client_url == questions.client_urls.end())
    return AskAtPeerUrl(text, questions, patience);
  const std::shared_future<start::Peer> at_peer_url =
      std::async(std::launch::async, [&] { return AskAtPeerUrl(text, questions, patience); });
  const bool has_ended = at_peer_url.wait_for(patience.for_each / 4) == std::future_status::ready;
  if (has_ended && at_peer_url.get().standing) return at_peer_url.get();
  const auto& [member, url] = client_url->second;
  const std::optional<start::Peer> working =
      FindMajorityAtClientUrl(member, url, *questions.own, patience);
  return working && !at_peer_url.get().has_majority() ? *working : at_peer_url.get();
}

start::Peer RecoveryCalls::AskAtPeerUrl(const std::string& text, const start::Questions& questions,
                                        const Patience& patience) {
  start::Peer peer{text};
  const StatusOr<Url> url = ParseListenUrl(text);
  peer.failure = url.status();
  if (!url.ok()) return peer;
  if (questions.founders.contains(text))
    peer.failure = AskFounder(*url, questions.founders.at(text), &peer);
  Status asked = AskStanding(*url, questions, patience, &peer);
  if (peer.first_start && !peer.first_start->started) {
    // The two answers of a node that has started in between don't fit together.
    return peer.standing
               ? start::Peer{.url = text, .failure = {Code::kUnavailable, "it is starting"}}
               : peer;
  }
  // A member names its leader for a while after that one has gone, so that proves no majority.
  if (peer.standing && !peer.standing->leader.none()) {
    asked = AskMembers(*url, patience, &peer);
  } else if (asked.ok()) {
    asked = {Code::kUnavailable, "asking " + text + ": it has no leader"};
  }
  if (peer.failure.ok() || asked.reason() == Reason::kTooOld) peer.failure = asked;
  return peer;
}

Status RecoveryCalls::AskFounder(const Url& url, NodeId member, start::Peer* peer) const {
  RAFTKV_ASSIGN_OR_RETURN(
      const peer::v1::FirstStartResponse answer,
      AskFirstStart(peers_, url, identity_.cluster_id, identity_.id, member, stop_));
  peer->first_start = {answer.directory(), answer.started(), answer.asker_directory()};
  if (answer.restoring_directory() != 0) {
    peer->first_start = {answer.restoring_directory(), false, 0,
                         wal::RestoreOffer{answer.restored_history(), answer.restore_note()}};
  }
  return Status::Ok();
}

Status RecoveryCalls::AskStanding(const Url& url, const start::Questions& questions,
                                  const Patience& patience, start::Peer* peer) {
  const int64_t asked_ms = WallMs();
  peer::v1::StandingRequest request;
  request.set_accepts_no_data(true);
  if (questions.own) *request.mutable_own() = EncodeStanding(*questions.own, asked_ms);
  request.set_request_at(questions.request_at);
  peer::v1::StandingResponse response;
  const Status asked = FromPeerStatus(CallPeer(peers_, patience.stop, url, patience.for_each,
                                               &peer::v1::Peer::Stub::Standing, request, &response),
                                      "asking " + url.ToString());
  if (asked.code() == Code::kUnimplemented) {
    return asked.WithMessage(url.ToString() +
                             " is no peer URL of raftkv, or runs 0.2.0 or older. " +
                             datadir::kHowToUpgrade);
  }
  RAFTKV_RETURN_IF_ERROR(asked);
  if (response.has_no_data()) {
    DecodeAnswer(response, peer);
    return {Code::kUnavailable, "asking " + url.ToString() + ": this member has not started yet"};
  }
  if (response.feature_level() == 0 && response.run() == 0) {
    const char* const version = response.history().empty() ? "0.3.0" : "0.4.0";
    return {Code::kFailedPrecondition,
            response.name() + " runs version " + version + ". " + datadir::kHowToUpgrade,
            Reason::kTooOld};
  }
  DecodeAnswer(response, peer);
  // The peer read its clock at some moment of the call.
  const int64_t theirs = response.wall_ms();
  peer->clock_ahead_ms = theirs - std::clamp(theirs, asked_ms, std::max(asked_ms, WallMs()));
  return Status::Ok();
}

Status RecoveryCalls::AskMembers(const Url& url, const Patience& patience,
                                 start::Peer* peer) const {
  peer::v1::MembersResponse response;
  RAFTKV_RETURN_IF_ERROR(FromPeerStatus(
      CallPeer(peers_, patience.stop, url, patience.for_each, &peer::v1::Peer::Stub::Members,
               peer::v1::MembersRequest(), &response),
      "asking " + url.ToString()));
  if (response.cluster() == 0 || response.from() == 0) {
    return {Code::kUnavailable, "asking " + url.ToString() + ": it has no cluster yet"};
  }
  // The node may have restarted with other data since it told its standing.
  start::Standing standing = peer->standing.value_or(start::Standing());
  SetHistory(response.cluster(), response.history(), &standing);
  standing.member = NodeId(response.from());
  standing.leader = NodeId(response.leader());
  peer->standing = std::move(standing);
  for (const peer::v1::PeerMember& member : response.members()) {
    peer->members.push_back({NodeId(member.id()), member.name(), CanonicalUrls(member.peer_urls()),
                             member.learner(), member.removed()});
  }
  return Status::Ok();
}

// A linearizable list of members needs a majority, but no login.
std::optional<start::Peer> RecoveryCalls::FindMajorityAtClientUrl(NodeId member,
                                                                  const std::string& url,
                                                                  const start::Standing& own,
                                                                  const Patience& patience) const {
  etcdserverpb::MemberListRequest request;
  request.set_linearizable(true);
  etcdserverpb::MemberListResponse response;
  const StatusOr<Url> parsed = ParseUrl(url);
  if (!parsed.ok() || patience.stop.stop_requested()) return std::nullopt;
  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  grpc::ClientContext context;
  context.set_deadline(std::chrono::system_clock::now() + patience.for_each);
  // The server is built without the stubs of the client API.
  using Message = google::protobuf::MessageLite;
  const grpc::Status listed = grpc::internal::BlockingUnaryCall<Message, Message>(
      clients_.Connect(*parsed, arguments).get(),
      {"/etcdserverpb.Cluster/MemberList", grpc::internal::RpcMethod::NORMAL_RPC}, &context,
      request, &response);
  if (!listed.ok() || response.header().cluster_id() != own.history.cluster.value() ||
      response.header().member_id() != member.value()) {
    return std::nullopt;
  }
  start::Peer peer{url, start::Standing{.peer_urls = {url}}};
  SetHistory(response.header().cluster_id(), "", &*peer.standing);
  for (const etcdserverpb::Member& each : response.members()) {
    peer.members.push_back({NodeId(each.id())});
  }
  return peer;
}

Status RecoveryCalls::AskToHeal(const start::Peer& cluster, const start::HealCall& call) {
  const start::Standing standing = cluster.standing.value_or(start::Standing());
  peer::v1::HealRequest request;
  for (const std::string& url : call.peer_urls) request.add_peer_urls(url);
  request.set_new_id(call.fresh.value());
  request.set_was_left_out(call.was_left_out);
  request.set_running_as(call.running_as.value());
  request.set_history(EncodeClusterHistory(standing.history));
  Status failure(Code::kUnavailable, "the leader has no address");
  const auto leader =
      std::ranges::find(cluster.members, standing.leader, &start::ClusterMember::id);
  if (leader == cluster.members.end()) return failure;
  for (const std::string& text : leader->peer_urls) {
    const StatusOr<Url> url = ParseUrl(text);
    if (!url.ok()) continue;
    peer::v1::HealResponse response;
    const grpc::Status status = CallPeer(peers_, stop_, *url, kHealCallPatience,
                                         &peer::v1::Peer::Stub::Heal, request, &response);
    if (status.ok()) return Status::Ok();
    const bool is_final = status.error_code() == grpc::StatusCode::NOT_FOUND;
    failure = {is_final ? Code::kNotFound : Code::kUnavailable,
               "the leader says: " + status.error_message()};
    if (is_final) break;
  }
  return failure;
}

// Nothing can interrupt a read from a dead network disk, so the thread shares nothing with the node.
RecoveryCalls::Backups RecoveryCalls::ReadBackup(
    int64_t patience_ms, std::function<Backups(backup::Place*)> read) const {
  RAFTKV_ASSIGN_OR_RETURN(const std::shared_ptr<backup::Place> place, backup::OpenPlace(backup_));
  std::packaged_task task([place, read = std::move(read)] { return read(place.get()); });
  std::future<Backups> result = task.get_future();
  std::thread(std::move(task)).detach();
  constexpr int64_t kSliceMs = 50;
  for (int64_t waited_ms = 0; waited_ms < patience_ms && !stop_.stop_requested();
       waited_ms += kSliceMs) {
    if (result.wait_for(std::chrono::milliseconds(kSliceMs)) == std::future_status::ready)
      return result.get();
  }
  place->Cancel();
  return Status(Code::kDeadlineExceeded,
                fmt::format("{} has not responded within {} s", place->name(), patience_ms / 1000));
}

RecoveryCalls::Backups RecoveryCalls::ListBackups(int64_t patience_ms, bool may_create) {
  return ReadBackup(patience_ms, [may_create](backup::Place* place) -> Backups {
    if (may_create) RAFTKV_RETURN_IF_ERROR(place->Prepare());
    return backup::ReadOtherOutlines(place, /*own=*/"");
  });
}

RecoveryCalls::Backups RecoveryCalls::ReadBackupEnds(ClusterId cluster, int64_t patience_ms) {
  return ReadBackup(
      patience_ms, [cluster](backup::Place* place) { return backup::ReadAllEnds(place, cluster); });
}

int64_t RecoveryCalls::WallMs() {
  return std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
}

int64_t RecoveryCalls::SteadyMs() {
  return std::chrono::steady_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
}

uint64_t RecoveryCalls::Random() { return RandomId(); }

}  // namespace raftkv::server
