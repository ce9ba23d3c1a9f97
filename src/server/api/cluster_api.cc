#include "server/api/cluster_api.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "common/errors/reason.h"
#include "common/formats/terminal.h"
#include "common/identity.h"
#include "common/random_id.h"
#include "common/utf8.h"
#include "server/replica/member_rules.h"
#include "start/rules.h"

namespace raftkv::server {
namespace {

// A change of members is copied on its way to the raft thread, and is computed there.
constexpr size_t kChangeBytesMax = 16 << 10;

// An answer that the leader has made names its new member already.
Done<etcdserverpb::MemberAddResponse> NamingTheNewMember(
    NodeId id, Done<etcdserverpb::MemberAddResponse> done) {
  return [id, done = std::move(done)](Status status, etcdserverpb::MemberAddResponse&& response) {
    for (const etcdserverpb::Member& member : response.members()) {
      if (status.ok() && member.id() == id.value()) *response.mutable_member() = member;
    }
    done(std::move(status), std::move(response));
  };
}

std::set<NodeId> ToIds(const raftkvpb::MemberIds& members) {
  std::set<NodeId> ids;
  for (const uint64_t id : members.ids()) ids.insert(NodeId(id));
  return ids;
}

}  // namespace

ClusterApi::ClusterApi(const ServerOptions& options, MemberIdentity identity, RequestPath* path,
                       const Gate* gate, store::KvStore* store, RaftLoop* raft_loop,
                       WorkerPool* admin, MemberClient members, Membership base)
    : options_(options),
      identity_(std::move(identity)),
      path_(path),
      gate_(gate),
      store_(store),
      raft_loop_(raft_loop),
      admin_(admin),
      members_(std::move(members)),
      base_(std::move(base)) {}

Membership ClusterApi::AppliedConfiguration() const {
  if (std::optional<Membership> applied = store_->Configuration()) return *std::move(applied);
  std::lock_guard lock(base_mutex_);
  return base_;
}

void ClusterApi::SetBase(const Membership& base) {
  std::lock_guard lock(base_mutex_);
  base_ = base;
}

std::vector<etcdserverpb::Member> ClusterApi::Describe(const Membership& membership) const {
  std::map<uint64_t, etcdserverpb::Member> published;
  for (etcdserverpb::Member& member : store_->Members()) {
    published[member.id()] = std::move(member);
  }
  std::vector<etcdserverpb::Member> out;
  for (const NodeId id : membership.All()) {
    etcdserverpb::Member& member = out.emplace_back();
    member.set_id(id.value());
    member.set_islearner(membership.IsLearner(id));
    member.set_site(AsProtoText(membership.InfoOf(id).site));
    member.set_is_standby(membership.IsStandby(id) && member.islearner());
    member.set_leader_priority(membership.InfoOf(id).leader_priority);
    const auto info = membership.info.find(id);
    if (info != membership.info.end()) {
      for (const std::string& url : info->second.peer_urls) member.add_peerurls(url);
    } else {
      for (const MemberOptions& known : identity_.initial_cluster) {
        if (known.id != id) continue;
        for (const Url& url : known.peer_urls()) member.add_peerurls(url.ToString());
      }
    }
    // As in etcd, a member that never started has no name and no client URLs.
    const auto it = published.find(id.value());
    if (it == published.end()) continue;
    member.set_name(it->second.name());
    *member.mutable_clienturls() = it->second.clienturls();
  }
  return out;
}

etcdserverpb::MemberListResponse ClusterApi::Members() const {
  etcdserverpb::MemberListResponse response;
  path_->FillCurrentHeader(response.mutable_header());
  for (etcdserverpb::Member& member : Describe(AppliedConfiguration())) {
    // etcd's clients drop learners from their endpoints, because those serve nothing. A standby serves
    // all, and after a takeover it is the only way to the cluster.
    if (member.is_standby()) member.clear_islearner();
    *response.add_members() = std::move(member);
  }
  return response;
}

void ClusterApi::MemberList(etcdserverpb::MemberListRequest request,
                            const RequestContext& /*context*/,
                            Done<etcdserverpb::MemberListResponse> done) {
  const auto answer = [this, done] { done(Status::Ok(), Members()); };
  if (!request.linearizable()) return answer();
  if (Status status = path_->CheckVoting(); !status.ok()) return done(std::move(status), {});
  path_->Barrier(ReadNeeds::kSettings, [answer, done = std::move(done)](Status status) {
    if (status.ok()) {
      answer();
    } else {
      done(std::move(status), {});
    }
  });
}

Status ClusterApi::AskLeader(const RequestContext& context, MemberCall call) const {
  etcdserverpb::Member leader;
  leader.set_id(raft_loop_->status().leader.value());
  if (leader.id() == 0 || leader.id() == identity_.id.value()) return ErrNoLeader();
  for (const etcdserverpb::Member& member : store_->Members()) {
    if (member.id() == leader.id()) leader = member;
  }
  call.token_for = [&](std::string_view scope) { return gate_->TokenFor(context, scope); };
  return members_.Ask(leader, call);
}

template <typename Request, typename Response>
void ClusterApi::Change(const char* method, const Request& request, const RequestContext& context,
                        ConfigChange change, Done<Response> done, ChangeTerms terms) {
  if (Status status = path_->CheckVoting(); !status.ok()) return done(std::move(status), {});
  // Asking the leader takes its time, which is not for the raft thread.
  raft_loop_->ChangeMembers(
      std::move(change),
      [this, method, request, context, done = std::move(done)](StatusOr<Membership> result) {
        admin_->Post([this, method, request, context, done, result = std::move(result)] {
          Response response;
          if (result.ok()) {
            path_->FillCurrentHeader(response.mutable_header());
            if constexpr (requires { response.add_members(); }) {
              for (etcdserverpb::Member& member : Describe(*result)) {
                *response.add_members() = std::move(member);
              }
            }
            done(Status::Ok(), std::move(response));
            return;
          }
          Status status = result.status();
          if (status.reason() == Reason::kNotLeader && !context.forwarded) {
            status = AskLeader(context, {method, request, &response,
                                         std::chrono::milliseconds(options_.RequestTimeoutMs())});
          }
          done(std::move(status), std::move(response));
        });
      },
      std::move(terms));
}

void ClusterApi::MemberAdd(etcdserverpb::MemberAddRequest request, const RequestContext& context,
                           Done<etcdserverpb::MemberAddResponse> done) {
  if (request.ByteSizeLong() > kChangeBytesMax) return done(ErrBadMemberUrls(), {});
  const std::vector<std::string> urls{request.peerurls().begin(), request.peerurls().end()};
  const NodeId id = NewMemberId(identity_.cluster_id, urls,
                                std::chrono::system_clock::now().time_since_epoch().count());
  Change(
      "/etcdserverpb.Cluster/MemberAdd", request, context,
      [id, urls, learner = request.islearner(), max = options_.max_learners](
          const ClusterView& view) { return AddMember(view, id, urls, learner, max); },
      NamingTheNewMember(id, std::move(done)));
}

void ClusterApi::Heal(raftkvpb::HealRequest request, const RequestContext& context,
                      Done<etcdserverpb::MemberAddResponse> done) {
  const NodeId old(request.id());
  const std::vector<std::string> old_urls = AppliedConfiguration().info[old].peer_urls;
  std::vector<start::Standing> foreign = foreign_nodes_();
  std::erase_if(foreign, [&](const start::Standing& node) {
    return old.none() ? node.name != request.name()
                      : !std::ranges::is_permutation(node.peer_urls, old_urls);
  });
  const NodeId id = foreign.empty() ? NodeId(RandomId())
                                    : start::IdThatGivesUp(foreign.front().history, RandomId());
  Change(
      "/raftkvpb.Recovery/Heal", request, context,
      [id, old, foreign](const ClusterView& view) {
        return old.none() && foreign.size() == 1 ? AdmitInPlace(view, foreign.front().peer_urls, id)
                                                 : ReplaceInPlace(view, old, id);
      },
      NamingTheNewMember(id, std::move(done)));
}

ConfigChange ClusterApi::ToChange(const raftkvpb::SiteChange& request, NodeId fresh) const {
  if (request.has_set()) {
    return [members = ToIds(request.set().members()), site = request.set().site()](
               const ClusterView& view) { return SetSite(view, members, site); };
  }
  if (request.has_add()) {
    const raftkvpb::SiteChange::Add& add = request.add();
    const NewSiteMember added{
        fresh,
        {add.peer_urls().begin(), add.peer_urls().end()},
        add.site(),
        add.is_learner(),
        static_cast<uint8_t>(std::min<uint32_t>(add.leader_priority(), UINT8_MAX))};
    return [added, max = options_.max_learners](const ClusterView& view) {
      return AddToSite(view, added, max);
    };
  }
  if (request.has_prefer()) {
    std::vector<std::set<NodeId>> ranks;
    for (const raftkvpb::MemberIds& rank : request.prefer().ranks()) ranks.push_back(ToIds(rank));
    return [ranks](const ClusterView& view) { return PreferLeaders(view, ranks); };
  }
  return [wanted = ToSwitch(request.switch_to())](const ClusterView& view) {
    return SwitchSites(view, wanted);
  };
}

SiteSwitch ClusterApi::ToSwitch(const raftkvpb::SiteChange::Switch& request) const {
  return {{request.sites().begin(), request.sites().end()}, request.force(), Names()};
}

std::map<NodeId, std::string> ClusterApi::Names() const {
  std::map<NodeId, std::string> names;
  for (const etcdserverpb::Member& member : store_->Members())
    names[NodeId(member.id())] = EscapeControls(member.name());
  return names;
}

void ClusterApi::Preview(raftkvpb::PreviewRequest request, const RequestContext& context,
                         Done<raftkvpb::PreviewResponse> done) {
  if (request.ByteSizeLong() > kChangeBytesMax) return done(ErrRequestTooLarge(), {});
  ChangeTerms terms{.is_preview = true, .names = Names()};
  for (const etcdserverpb::AlarmMember& alarm : store_->Alarms()) {
    if (alarm.alarm() == etcdserverpb::CORRUPT) terms.damaged.insert(NodeId(alarm.memberid()));
  }
  std::set<NodeId> joining;
  for (const std::string& name : request.joining())
    terms.names[*joining.insert(NodeId(RandomId())).first] = EscapeControls(name);
  const auto change = [request, joining, wanted = ToSwitch(request.switch_to())](
                          ClusterView view) -> StatusOr<Membership> {
    if (request.has_switch_to()) return SwitchSites(view, wanted);
    if (request.promoted() != 0) return PromoteMember(view, NodeId(request.promoted()));
    if (request.has_update()) {
      const auto& urls = request.update().peerurls();
      return UpdateMember(view, NodeId(request.update().id()), {urls.begin(), urls.end()});
    }
    for (const uint64_t id : request.leaving()) {
      RAFTKV_ASSIGN_OR_RETURN(view.membership, RemoveMember(view, NodeId(id)));
    }
    view.membership.voters.insert(joining.begin(), joining.end());
    return view.membership;
  };
  const Done<raftkvpb::PreviewResponse> answer =
      [this, done = std::move(done)](Status status, raftkvpb::PreviewResponse&& response) {
        if (status.code() != kLessSafe) return done(std::move(status), std::move(response));
        path_->FillCurrentHeader(response.mutable_header());
        response.set_risk(AsProtoText(status.message()));
        done(Status::Ok(), std::move(response));
      };
  Change("/raftkvpb.Members/Preview", request, context, change, answer, std::move(terms));
}

void ClusterApi::ChangeSites(raftkvpb::SiteChange request, const RequestContext& context,
                             Done<etcdserverpb::MemberAddResponse> done) {
  if (request.ByteSizeLong() > kChangeBytesMax) return done(ErrRequestTooLarge(), {});
  const NodeId fresh(RandomId());
  const auto finish = [this, states_preference = request.has_prefer(), done = std::move(done)](
                          Status status, etcdserverpb::MemberAddResponse&& response) {
    if (status.ok() && states_preference) raft_loop_->FollowPreferenceAgain();
    done(std::move(status), std::move(response));
  };
  Change("/raftkvpb.Sites/Change", request, context, ToChange(request, fresh),
         NamingTheNewMember(fresh, finish));
}

void ClusterApi::FinalizeUpgrade(raftkvpb::FinalizeRequest /*request*/,
                                 const RequestContext& /*context*/,
                                 Done<raftkvpb::FinalizeResponse> done) {
  // The gate has caught up with the cluster, so the members' records are current.
  Status status = path_->CheckVoting();
  if (status.ok()) status = finalize_();
  raftkvpb::FinalizeResponse response;
  path_->FillHeader(response.mutable_header());
  response.set_feature_level(store::kFeatureLevel);
  done(std::move(status), std::move(response));
}

void ClusterApi::BackUp(raftkvpb::BackUpRequest request, const RequestContext& context,
                        Done<raftkvpb::BackUpResponse> done) {
  admin_->Post([this, request, context, done = std::move(done)] {
    const RaftStatus raft = raft_loop_->status();
    raftkvpb::BackUpResponse response;
    Status status;
    if (raft.role != raft::Role::kLeader) {
      status = context.forwarded ? ErrNoLeader()
                                 : AskLeader(context, {.method = "/raftkvpb.Recovery/BackUp",
                                                       .request = request,
                                                       .response = &response,
                                                       .timeout = std::chrono::seconds(1),
                                                       .is_repeatable = true});
    } else if (!ask_for_copy_) {
      response.set_error(
          "the leader keeps no continuous backup; start all members with --backup-to, or use "
          "'raftkvctl snapshot save'");
    } else {
      const StatusOr<int64_t> result = ask_for_copy_(request);
      response.set_place(AsProtoText(options_.backup.to.place));
      if (result.ok() && request.takes_over()) response.set_series_taken_over(*result);
      if (result.ok() && !request.takes_over()) response.set_revision(*result);
      response.set_error(AsProtoText(result.status().message()));
    }
    path_->FillHeader(response.mutable_header());
    done(std::move(status), std::move(response));
  });
}

void ClusterApi::MemberRemove(etcdserverpb::MemberRemoveRequest request,
                              const RequestContext& context,
                              Done<etcdserverpb::MemberRemoveResponse> done) {
  Change(
      "/etcdserverpb.Cluster/MemberRemove", request, context,
      [id = NodeId(request.id())](const ClusterView& view) { return RemoveMember(view, id); },
      std::move(done));
}

void ClusterApi::MemberUpdate(etcdserverpb::MemberUpdateRequest request,
                              const RequestContext& context,
                              Done<etcdserverpb::MemberUpdateResponse> done) {
  if (request.ByteSizeLong() > kChangeBytesMax) return done(ErrBadMemberUrls(), {});
  const std::vector<std::string> urls{request.peerurls().begin(), request.peerurls().end()};
  Change(
      "/etcdserverpb.Cluster/MemberUpdate", request, context,
      [id = NodeId(request.id()), urls](const ClusterView& view) {
        return UpdateMember(view, id, urls);
      },
      std::move(done));
}

void ClusterApi::MemberPromote(etcdserverpb::MemberPromoteRequest request,
                               const RequestContext& context,
                               Done<etcdserverpb::MemberPromoteResponse> done) {
  Change(
      "/etcdserverpb.Cluster/MemberPromote", request, context,
      [id = NodeId(request.id())](const ClusterView& view) { return PromoteMember(view, id); },
      std::move(done));
}

}  // namespace raftkv::server
