#include "server/node/front_ends.h"

#include <algorithm>
#include <functional>
#include <future>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "common/log.h"
#include "server/metrics/part_metrics.h"
#include "server/node/relayed_call.h"
#include "server/peer/peer_hash.h"

namespace raftkv::server {
namespace {

// The least time that gRPC calls get to finish, even if stopping HTTP has used up the deadline.
constexpr auto kLateCallsBound = std::chrono::milliseconds(100);

// The time to answer a node that joins, which gives up after two seconds.
constexpr auto kMembersTimeout = std::chrono::milliseconds(1500);

}  // namespace

FrontEnds::FrontEnds(const ServerOptions& options, const DescriptorShares& descriptors,
                     Member* member, NodeApi* api, RecoveryWatch* recovery, Tokens* tokens,
                     Metrics* metrics)
    : options_(options),
      identity_(member->identity()),
      descriptors_(descriptors),
      member_(member),
      api_(api),
      recovery_(recovery),
      tokens_(tokens),
      metrics_(metrics),
      peer_connections_("peer", descriptors.peers_end),
      client_connections_("client", descriptors.clients_end, member->memory(),
                          api->recorder().room()) {}

void FrontEnds::Measure(Scrape* out) {
  AddMetrics(out, "client", &client_connections_);
  AddMetrics(out, "peer", &peer_connections_);
  out->SetCounter("raftkv_connections_at_limit_total",
                  "New connections of clients that found no free room",
                  client_connections_.room().at_limit());
  out->SetCounter("raftkv_rate_limit_delayed_total", "Calls that waited for their client's limit",
                  api_->admission().delayed_calls());
  out->SetCounter("raftkv_rate_limit_refused_total", "Calls that their client's limit refused",
                  api_->admission().refusals().count(Limit::kRate));
  api_->calls().Collect(out);
  api_->refusal_log().Collect(out);
  bytes_from_peers_.Collect(out);
  const std::string& version = options_.etcd_version;
  out->SetGauge("etcd_server_version", "1, with the version of etcd's API", 1,
                {{"server_version", version}});
  out->SetGauge("etcd_cluster_version", "1, with the first two numbers of that version", 1,
                {{"cluster_version", version.substr(0, version.rfind('.'))}});
  out->SetGauge("etcd_server_id", "1, with this member's id", 1,
                {{"server_id", fmt::format("{:x}", identity_.id.value())}});
}

Status FrontEnds::Start(const NodeCertificates& certificates, rpc::EventLoop* event_loop,
                        const std::vector<rpc::EventLoop*>& client_loops, OnNotes on_notes) {
  metrics_->Add(std::bind_front(&FrontEnds::Measure, this));
  PeerHandlers handlers = HandlersForPeers(std::move(on_notes));
  handlers.caller_rules = certificates.caller_rules;
  handlers.caller_rules.on_other_history = [this] { recovery_->supervisor().OnRefusal(); };
  handlers.caller_rules.old_members = [this] {
    return datadir::FindOldMembers(member_->state()->Members(), identity_.id);
  };
  peer_service_ = std::make_unique<PeerService>(
      PeerCluster(identity_.cluster_id, identity_.history), identity_.id, std::move(handlers));
  RAFTKV_RETURN_IF_ERROR(peer_service_->Listen(options_.listen_peer_urls, event_loop,
                                               &peer_connections_, certificates.peer_tls));
  const tls::CertificateFiles* for_clients = certificates.client.own.get();
  RAFTKV_ASSIGN_OR_RETURN(
      http_api_, HttpApi::Start(options_, member_->memory(), descriptors_, for_clients, api_,
                                [this] { return metrics_->Text(); }));
  RAFTKV_ASSIGN_OR_RETURN(
      client_api_, ClientApi::Start(options_, member_->memory(), for_clients, api_->methods(),
                                    client_loops, &client_connections_,
                                    std::bind_front(&HttpServer::Take, http_api_->server()),
                                    http_api_->server()->TakeHttp2()));
  metrics_->Add([clients = client_api_.get()](Scrape* out) {
    out->SetCounter("raftkv_grpc_received_bytes_total", "Bytes of gRPC messages from clients",
                    clients->Bytes(&rpc::Traffic::received));
    out->SetCounter("raftkv_grpc_sent_bytes_total", "Bytes of gRPC messages to clients",
                    clients->Bytes(&rpc::Traffic::sent));
  });
  peer_service_->Start();
  return Status::Ok();
}

PeerHandlers FrontEnds::HandlersForPeers(OnNotes on_notes) {
  PeerHandlers handlers;
  handlers.snapshots = member_->snapshot_receiver();
  handlers.on_batch = [raft = &member_->raft_loop(), take_notes = std::move(on_notes)](
                          NodeId from, peer::v1::FrameBatch&& batch) {
    if (batch.has_notes()) take_notes(from, batch.notes());
    if (batch.frames_size() > 0 || batch.notes().has_health()) {
      raft->OnPeerBatch(from, std::move(batch));
    }
  };
  handlers.on_bytes = std::bind_front(&BytesFromPeers::Add, &bytes_from_peers_);
  handlers.on_stream_end = std::bind_front(&RaftLoop::OnStreamEnded, &member_->raft_loop());
  handlers.heal = std::bind_front(&FrontEnds::Heal, this);
  handlers.standing = std::bind_front(&RecoveryWatch::Answer, recovery_);
  handlers.members = std::bind_front(&FrontEnds::AnswerMembers, this);
  handlers.relay = std::bind_front(ServeRelayed, std::cref(api_->methods()), identity_.id);
  handlers.token_uses = [this] { return tokens_->EncodeUses(Tokens::Clock::now()); };
  handlers.hash_kv = [this](uint64_t revision, const PeerHandlers::HashKvDone& done) {
    api_->maintenance().HashAt(static_cast<int64_t>(revision), /*holder=*/{},
                               [this, done](Status status, store::KvStore::Hash&& hash) {
                                 done(std::move(status),
                                      AnswerOf(hash, member_->state()->applied()));
                               });
  };
  // Reads the record now, because the event loop, which answers, must not wait for the disk.
  StatusOr<std::unique_ptr<wal::FirstStart>> first =
      wal::FirstStart::OfStarted(identity_.data_dir + "/" + wal::kFirstStartFile);
  if (first.ok()) {
    first_start_ = *std::move(first);
    handlers.first_start = [this](NodeId asker) { return first_start_->Answer(asker); };
    handlers.etcd_origin = identity_.etcd_origin;
  } else {
    // Without this handler, a member that starts for the first time is told that it has run before.
    LogWarning("{}", first.status().message());
  }
  handlers.peer_urls = [this](NodeId member) -> std::vector<std::string> {
    // Before the raft loop runs, its status has no membership.
    const std::shared_ptr<const Membership> now = member_->raft_loop().status().membership;
    const Membership& members = now != nullptr ? *now : member_->recovered().log.membership;
    const auto info = members.info.find(member);
    return info == members.info.end() ? std::vector<std::string>() : info->second.peer_urls;
  };
  handlers.on_contact = [this](NodeId from, const std::string& url) {
    member_->transport().AddContact(from, url);
  };
  return handlers;
}

void FrontEnds::Heal(const peer::v1::HealRequest& request,
                     const std::function<void(Status)>& done) {
  const StatusOr<ClusterHistory> meant = DecodeClusterHistory(request.history());
  if (meant.ok() && AreDifferent(*meant, NodeId(), identity_.history->Get(), identity_.id)) {
    return done({Code::kUnavailable, "it holds another history than the caller means to join"});
  }
  HealRequest heal{{request.peer_urls().begin(), request.peer_urls().end()},
                   NodeId(request.new_id()),
                   request.was_left_out()};
  // A node that joins with an empty directory has no cluster id by which it could be told.
  heal.left_behind = member_->recovered().former.left_behind;
  heal.running_as = NodeId(request.running_as());
  member_->raft_loop().ChangeMembers(
      [heal](const ClusterView& view) { return HealMember(view, heal); },
      [this, done, fresh = heal.fresh](const StatusOr<Membership>& result) {
        if (result.status().code() != Code::kAlreadyExists) return done(result.status());
        // An earlier call has proposed the change, but it could still be undone.
        const bool is_applied = api_->cluster().AppliedConfiguration().Contains(fresh);
        done(is_applied ? Status::Ok() : Status(Code::kUnavailable, "the change is under way"));
      },
      {.can_wait = heal.running_as});
}

// Uses a linearizable read. A member with an empty directory may join only while it is a learner, and
// a node that lags behind may not know yet that it was promoted.
void FrontEnds::AnswerMembers(const PeerHandlers::MembersDone& done) {
  const auto answer = [this, done](const Status& confirmed) {
    if (!confirmed.ok()) {
      done(confirmed);
      return;
    }
    done(KnownCluster());
  };
  member_->raft_loop().ReadBarrier(answer, kMembersTimeout);
}

peer::v1::MembersResponse FrontEnds::KnownCluster() const {
  const RaftStatus status = member_->raft_loop().status();
  peer::v1::MembersResponse cluster;
  cluster.set_cluster(identity_.cluster_id.value());
  cluster.set_history(EncodeClusterHistory(identity_.history->Get()));
  cluster.set_from(identity_.id.value());
  cluster.set_leader(status.leader.value());
  if (status.membership == nullptr) return cluster;
  for (const etcdserverpb::Member& member : api_->cluster().Describe(*status.membership)) {
    peer::v1::PeerMember* const out = cluster.add_members();
    out->set_id(member.id());
    out->set_name(member.name());
    *out->mutable_peer_urls() = member.peerurls();
    out->set_learner(member.islearner());
  }
  // List removed members too, so that one that comes back with an empty directory finds out.
  for (const auto& [id, info] : status.membership->info) {
    if (!status.membership->removed.contains(id)) continue;
    peer::v1::PeerMember* const out = cluster.add_members();
    out->set_id(id.value());
    out->mutable_peer_urls()->Add(info.peer_urls.begin(), info.peer_urls.end());
    out->set_removed(true);
  }
  return cluster;
}

void FrontEnds::StopServingClients(std::chrono::system_clock::time_point deadline) {
  // A call may wait for something that will never come, such as a majority when all members stop at
  // once. Stopping Raft answers it.
  std::promise<void> finished;
  std::thread answerer([this, deadline, done = finished.get_future()] {
    if (done.wait_until(deadline + kLateCallsBound) == std::future_status::timeout) {
      member_->FailRequests();
    }
  });
  if (http_api_) http_api_->Stop(deadline);
  if (client_api_) {
    client_api_->Shutdown(std::max(deadline, std::chrono::system_clock::now() + kLateCallsBound));
  }
  finished.set_value();
  answerer.join();
}

void FrontEnds::StopServingMembers() {
  if (peer_service_) peer_service_->Shutdown();
}

}  // namespace raftkv::server
