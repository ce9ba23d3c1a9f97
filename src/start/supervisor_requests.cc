// How a Supervisor carries out an operator's requests.
#include <algorithm>

#include "backup/histories.h"
#include "common/events/events.h"
#include "common/text.h"
#include "start/assess.h"
#include "start/decide_rollback.h"
#include "start/rules.h"
#include "start/supervisor.h"

namespace raftkv::start {
namespace {

// raftkvctl waits no longer for a member that goes on alone.
constexpr int64_t kGoingAloneLifeMs = 60'000;

}  // namespace

std::optional<std::string> Supervisor::ServeRequests(const MemberView& view) {
  std::optional<std::string> restart;
  desk_.Serve(world_, UrlsToSurvey(view), [&](const RecoverRequest& request) {
    if (request.kind() == RecoverRequest::SURVEY) return std::optional(MakeSurvey(view, request));
    const StatusOr<std::string> result = Handle(view, request, &restart);
    if (!result.ok()) {
      LogEvent(EventKind::kRepair, LogLevel::kWarning, "raftkvctl recover was refused: {}",
               result.status().message());
    }
    // The next start responds to that, once it has asked the other members again.
    const bool goes_on_alone = result.ok() && request.kind() == RecoverRequest::GO_ON_ALONE;
    return goes_on_alone ? std::nullopt : std::optional(ResponseOf(result));
  });
  return restart;
}

StatusOr<std::string> Supervisor::Handle(const MemberView& view, const RecoverRequest& request,
                                         std::optional<std::string>* restart) {
  const Standing own = StandingAt(view);
  if (request.run() != 0 && request.run() != own.run)
    return ErrOutdated(own.name + " has started again");
  switch (request.kind()) {
    case RecoverRequest::GO_ON_ALONE:
      // The leader may reach this member although this one can't call it.
      if (!view.leader.none() && view.membership.voters != std::set{own.member} &&
          member_->ConfirmMajority()) {
        return ErrOutdated("the cluster has got a leader");
      }
      RAFTKV_RETURN_IF_ERROR(
          record_.Update([&](StartRecord* record) { *record->mutable_go_on_alone() = request; }));
      *restart = "raftkvctl recover asks this member to go on alone";
      return std::string();
    case RecoverRequest::RESTORE:
    case RecoverRequest::KEEP_DATA: {
      const bool gives_way = request.kind() == RecoverRequest::RESTORE && !HasIntactData(own) &&
                             !request.peer_urls().empty();
      RAFTKV_RETURN_IF_ERROR(record_.Update([&](StartRecord* record) {
        NoteChoice(request, own.history.id, record);
        if (gives_way && !record->has_damage()) record->set_damage("its data is damaged");
      }));
      if (gives_way) *restart = "an operator has chosen the backup in place of this member's data";
      return std::string();
    }
    case RecoverRequest::ADMIT: {
      const Urls urls(request.peer_urls().begin(), request.peer_urls().end());
      if (urls.empty()) break;
      const Urls known = UrlsToSurvey(view);
      // Behind a proxy, a node at a known address names another as its own.
      const auto is_named_by_known_node = [&] {
        const StatusOr<std::vector<Peer>> peers = world_->Ask({known});
        return peers.ok() && std::ranges::contains(*peers, urls, OwnUrlsOf);
      };
      if (!ShareUrl(urls, known) && !backup::PeerUrlsOf(view.membership).contains(urls.front()) &&
          !is_named_by_known_node()) {
        return Status(Code::kFailedPrecondition,
                      urls.front() + " is not known to this cluster; use raftkvctl member add");
      }
      RAFTKV_RETURN_IF_ERROR(
          member_->Admit(urls, NodeId(request.old_id()), NodeId(request.new_id())));
      return "The node at " + urls.front() + " gets a fresh copy of the data.\n";
    }
    case RecoverRequest::SERVE:
      LogEvent(EventKind::kRepair, LogLevel::kWarning,
               "an operator has chosen to serve without the nodes that don't respond");
      SetDoubts({});
      return std::string();
    default:
      break;
  }
  return ErrOutdated(own.name + " has got data");
}

// A restore or a recovery may have left out members that the flags still name.
Urls Supervisor::UrlsToSurvey(const MemberView& view) const {
  Urls urls = UrlsToAsk(view);
  for (const ClusterMember& member : flags_.members) {
    if (member.name != flags_.name && !view.membership.Contains(member.id))
      AddUrls(member.peer_urls, flags_.peer_urls, &urls);
  }
  return urls;
}

RecoverResponse Supervisor::MakeSurvey(const MemberView& view, const RecoverRequest& wish) {
  if (!ForeignNodes().empty() || view.leader.none() || StandingAt(view).is_damaged)
    NoteLastWrite(view, /*worked_ms=*/0);
  Questions questions = AskEverybody(view);
  questions.is_urgent = true;
  StatusOr<std::vector<Peer>> peers = world_->Ask(questions);
  if (!peers.ok()) return ResponseOf(peers.status());

  const bool has_majority = !member_->View().leader.none() && member_->ConfirmMajority();
  Peer self{flags_.peer_urls.front(), StandingAt(member_->View())};
  const Standing own = *self.standing;
  if (has_majority) {
    std::map<NodeId, std::string> names;
    for (const etcdserverpb::Member& member : recovered_.kv_store->Members())
      names[NodeId(member.id())] = member.name();
    for (const auto& [id, info] : own.membership.info) {
      self.members.push_back({id, names[id], info.peer_urls, own.membership.IsLearner(id),
                              !own.membership.Contains(id)});
    }
  }
  Survey survey{.nodes = {std::move(self)},
                .expected = flags_.peer_urls,
                .backup_place = flags_.backup_place,
                .random = world_->Random(),
                .in_flags = flags_.members};
  const Urls urls_of_cluster = UrlsToAsk(view);
  for (Peer& peer : *peers) {
    if (!ListedAt(own.membership, peer.url).none()) survey.expected.push_back(peer.url);
    if (peer.waiting && peer.waiting->wait == Wait::kForMembers)
      survey.outsiders.push_back(peer.url);
    if (BelongsInSurvey(own, flags_, urls_of_cluster, peer))
      survey.nodes.push_back(std::move(peer));
  }
  if (flags_.has_backup() && !wish.skips_backup()) {
    survey.backups = world_->ListBackups(kSurveyBackupPatienceMs, /*may_create=*/false);
    if (survey.backups->ok()) {
      survey.backups =
          backup::FindBackupsOf(**survey.backups, own.history.cluster, survey.expected);
    }
  }
  {
    const std::lock_guard lock(mutex_);
    if (going_alone_ && world_->SteadyMs() - going_alone_->at_ms < kGoingAloneLifeMs) {
      const Urls& urls = own.membership.InfoOf(going_alone_->standing.member).peer_urls;
      if (!urls.empty()) survey.going_alone = urls.front();
    }
  }
  return ResponseToSurvey(std::move(survey), wish);
}

}  // namespace raftkv::start
