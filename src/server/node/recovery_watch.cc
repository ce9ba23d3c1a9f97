#include "server/node/recovery_watch.h"

#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <future>
#include <memory>
#include <utility>
#include <vector>

#include "common/stop.h"
#include "common/utf8.h"
#include "server/api/node_api.h"
#include "server/peer/standing_codec.h"
#include "server/replica/member_rules.h"

namespace raftkv::server {

RecoveryWatch::RecoveryWatch(const ServerOptions& options, const start::Started& started,
                             Member* member, const NodeCertificates& certificates, Metrics* metrics,
                             Restart restart)
    : member_(member),
      data_dir_(started.flags.data_dir),
      restart_(std::move(restart)),
      calls_(member->identity(), certificates.peer.dialer, certificates.client.dialer,
             options.backup.to, stop_.get_token()),
      supervisor_(started, this, &calls_) {
  metrics->Add([this](Scrape* out) {
    const std::vector<start::Standing> foreign = supervisor_.ForeignNodes();
    const auto former = std::ranges::count_if(foreign, [this](const start::Standing& node) {
      return member_->recovered().former.ids.contains(node.history.cluster);
    });
    out->SetGauge("raftkv_former_members_running",
                  "Members that still run in the cluster that this one was recovered from",
                  static_cast<double>(former));
    out->SetGauge("raftkv_foreign_history_nodes",
                  "Nodes that this member meets and that hold another history",
                  static_cast<double>(foreign.size()));
    const std::vector<start::Notice> notices = supervisor_.Notices();
    out->SetGauge("raftkv_waiting",
                  "1 while the node serves no keys because its data may be old, missing or split",
                  std::ranges::any_of(notices, &start::Notice::waits) ? 1 : 0);
    out->SetGauge("raftkv_rollback_detected", "1 while doctor reports a rollback for this member",
                  std::ranges::any_of(notices, &start::Notice::is_rollback) ? 1 : 0);
    out->SetGauge(
        "raftkv_restored_automatically",
        "1 for a day after --restore-if-empty has restored the cluster, unless that was accepted",
        std::ranges::any_of(notices, &start::Notice::is_restore) ? 1 : 0);
  });
}

RecoveryWatch::~RecoveryWatch() {
  Stop();
  if (has_started_) supervisor_.OnCleanStop();
}

void RecoveryWatch::Guard(NodeApi* api) {
  api_ = api;
  api->path().Withhold(supervisor_.wait());
}

void RecoveryWatch::Withhold(start::Wait reason) {
  api_->path().Withhold(reason);
  api_->leases().EndUnservableStreams();
}

void RecoveryWatch::Start() {
  has_started_ = true;
  thread_ = std::thread([this] {
    pthread_setname_np(pthread_self(), "recovery");
    do {
      if (const auto reason = supervisor_.Step()) return restart_(*reason);
      std::vector<start::AsideFolder> folders = start::ListSetAside(data_dir_, /*env=*/nullptr);
      const std::lock_guard lock(mutex_);
      set_aside_ = std::move(folders);
    } while (!WaitForStop(stop_.get_token(), std::chrono::milliseconds(supervisor_.pause_ms())));
  });
}

void RecoveryWatch::Stop() {
  stop_.request_stop();
  if (thread_.joinable()) thread_.join();
}

peer::v1::StandingResponse RecoveryWatch::Answer(const peer::v1::StandingRequest& request) {
  const auto asker =
      request.has_own() ? std::optional(DecodeStanding(request.own())) : std::nullopt;
  return EncodeAnswer(supervisor_.Answer(asker, request.request_at()), calls_.WallMs());
}

void RecoveryWatch::AddToReport(raftkvpb::ReportResponse* report) const {
  const start::MemberView view = View();
  report->set_log_outline(raft::LogOutline{view.lineage, view.commit}.Encode());
  for (const start::Notice& notice : supervisor_.Notices()) {
    raftkvpb::BackupTrouble* const out = report->add_rollbacks();
    out->set_fact(AsProtoText(notice.fact));
    out->set_advice(AsProtoText(notice.advice));
    out->set_is_problem(notice.is_problem);
  }
  for (const start::Standing& node : supervisor_.ForeignNodes()) {
    raftkvpb::ForeignNode* const out = report->add_foreign_nodes();
    out->set_name(node.name);
    out->set_peer_url(node.peer_urls.front());
    out->set_history(EncodeClusterHistory(node.history));
    out->set_revision(node.revision);
    out->set_log_outline(node.outline.Encode());
    out->set_has_leader(!node.leader.none());
  }
  const std::lock_guard lock(mutex_);
  for (const start::AsideFolder& folder : set_aside_) {
    raftkvpb::SetAsideData* const out = report->add_set_aside();
    out->set_folder(AsProtoText(folder.path));
    out->set_bytes(folder.bytes);
    if (!folder.lost) continue;
    out->set_lost_writes(folder.lost->count());
    out->set_from_index(folder.lost->from_index());
    out->set_is_log_cut(folder.lost->is_log_cut());
  }
}

start::MemberView RecoveryWatch::View() const {
  const RaftStatus raft = member_->raft_loop().status();
  std::optional<uint64_t> cluster_ms;
  if (raft.clock.known()) cluster_ms = raft.clock.Read(std::chrono::steady_clock::now());
  const wal::RecoveredLog& log = member_->recovered().log;
  // Before the raft loop runs, its status is empty.
  if (raft.membership == nullptr) {
    return {member_->identity().history->Get(), log.membership, NodeId(), log.first,
            wal::EndOf(log)};
  }
  return {member_->identity().history->Get(),
          *raft.membership,
          raft.leader,
          raft.first,
          {raft.last, raft.last_term},
          raft.commit,
          raft.held_by_all,
          cluster_ms,
          raft.role == raft::Role::kLeader ? raft.term : Term(),
          raft.lineage,
          raft.is_contradicted,
          raft.contradictions,
          raft.term_times.entered_ms()};
}

Status RecoveryWatch::Await(
    const std::function<void(std::function<void(const Status&)>)>& begin) const {
  const auto ended = std::make_shared<std::promise<Status>>();
  std::future<Status> result = ended->get_future();
  begin([ended](const Status& status) { ended->set_value(status); });
  while (result.wait_for(std::chrono::milliseconds(50)) != std::future_status::ready) {
    if (stop_.stop_requested()) return ErrStopRequested();
  }
  return result.get();
}

bool RecoveryWatch::ConfirmMajority() {
  return Await([this](const auto& done) {
           member_->raft_loop().ReadBarrier(done, std::chrono::seconds(2), {Claim::kOwn});
         })
      .ok();
}

Status RecoveryWatch::Admit(const start::Urls& peer_urls, NodeId old, NodeId fresh) {
  return Await([&](const auto& done) {
    member_->raft_loop().ChangeMembers(
        [=](const ClusterView& view) { return AdmitInPlaceOf(view, peer_urls, old, fresh); },
        [done](const StatusOr<Membership>& result) { done(result.status()); });
  });
}

void RecoveryWatch::TransferLeadership(NodeId to) {
  // Any intact member will do, so it need not keep leading.
  member_->raft_loop().TransferLeadership(
      to, [](const Status& /*tried_again_later*/) {}, /*outranks_preference=*/false);
}

}  // namespace raftkv::server
