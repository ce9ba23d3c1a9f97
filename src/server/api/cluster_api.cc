#include "server/api/cluster_api.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "common/errors/reason.h"
#include "common/identity.h"
#include "common/log.h"
#include "common/random_id.h"
#include "common/utf8.h"
#include "datadir/history_record.h"
#include "server/net/member_client.h"
#include "server/replica/member_rules.h"
#include "start/rules.h"
#include "store/records/shared_calendar.h"

namespace raftkv::server {
namespace {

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

}  // namespace

ClusterApi::ClusterApi(const ServerOptions& options, MemberIdentity identity, RequestPath* path,
                       const Gate* gate, store::KvStore* store, RaftLoop* raft_loop,
                       WorkerPool* readers, WorkerPool* admin, Dialer dialer, Membership base)
    : options_(options),
      identity_(std::move(identity)),
      path_(path),
      gate_(gate),
      store_(store),
      raft_loop_(raft_loop),
      readers_(readers),
      admin_(admin),
      dialer_(std::move(dialer)),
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
  path_->FillHeader(response.mutable_header());
  response.mutable_header()->set_revision(store_->revision());
  for (etcdserverpb::Member& member : Describe(AppliedConfiguration())) {
    *response.add_members() = std::move(member);
  }
  return response;
}

void ClusterApi::MemberList(etcdserverpb::MemberListRequest request,
                            const RequestContext& /*context*/,
                            Done<etcdserverpb::MemberListResponse> done) {
  const auto answer = [this, done] { done(Status::Ok(), Members()); };
  if (!request.linearizable()) {
    answer();
    return;
  }
  if (Status status = path_->CheckVoting(); !status.ok()) {
    done(std::move(status), {});
    return;
  }
  path_->Barrier(ReadNeeds::kSettings, [answer, done = std::move(done)](Status status) {
    if (status.ok()) {
      answer();
    } else {
      done(std::move(status), {});
    }
  });
}

std::string ClusterApi::LeaderClientUrl() const {
  const NodeId leader = raft_loop_->status().leader;
  for (const etcdserverpb::Member& member : store_->Members()) {
    if (member.id() == leader.value()) return ClientUrlOf(member);
  }
  return "";
}

template <typename Request, typename Response>
void ClusterApi::Change(const char* method, const Request& request, const RequestContext& context,
                        ConfigChange change, Done<Response> done) {
  if (Status status = path_->CheckVoting(); !status.ok()) {
    done(std::move(status), {});
    return;
  }
  // Asking the leader takes its time, which is not for the raft thread.
  raft_loop_->ChangeMembers(
      std::move(change),
      [this, method, request, context, done = std::move(done)](StatusOr<Membership> result) {
        admin_->Post([this, method, request, context, done, result = std::move(result)] {
          Response response;
          if (result.ok()) {
            path_->FillHeader(response.mutable_header());
            response.mutable_header()->set_revision(store_->revision());
            for (etcdserverpb::Member& member : Describe(*result)) {
              *response.add_members() = std::move(member);
            }
            done(Status::Ok(), std::move(response));
            return;
          }
          Status status = result.status();
          if (status.reason() == Reason::kNotLeader && !context.forwarded) {
            status =
                AskMember(dialer_, LeaderClientUrl(), method, gate_->TokenFor(context), request,
                          &response, std::chrono::milliseconds(options_.RequestTimeoutMs()));
          }
          done(std::move(status), std::move(response));
        });
      });
}

void ClusterApi::MemberAdd(etcdserverpb::MemberAddRequest request, const RequestContext& context,
                           Done<etcdserverpb::MemberAddResponse> done) {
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

void ClusterApi::BackUp(raftkvpb::BackUpRequest request, const RequestContext& context,
                        Done<raftkvpb::BackUpResponse> done) {
  admin_->Post([this, request, context, done = std::move(done)] {
    const RaftStatus raft = raft_loop_->status();
    raftkvpb::BackUpResponse response;
    Status status;
    if (raft.role != raft::Role::kLeader) {
      status =
          context.forwarded || raft.leader.none()
              ? ErrNoLeader()
              : AskMember(dialer_, LeaderClientUrl(), "/raftkvpb.Recovery/BackUp",
                          gate_->TokenFor(context), request, &response, std::chrono::seconds(1));
    } else if (!ask_for_copy_) {
      response.set_error(
          "the leader keeps no continuous backup; start all members with --backup-to, or use "
          "'raftkvctl snapshot save'");
    } else {
      const StatusOr<int64_t> revision = ask_for_copy_(request.id());
      response.set_place(AsProtoText(options_.backup.to.place));
      response.set_revision(revision.ok() ? *revision : 0);
      response.set_error(AsProtoText(revision.status().message()));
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

uint32_t ClusterApi::FeatureLevel() const {
  const std::shared_ptr<const Membership> membership = raft_loop_->status().membership;
  if (membership == nullptr) return 1;
  const std::set<NodeId> members = membership->All();
  uint32_t level = store::kFeatureLevel;
  for (const etcdserverpb::Member& member : store_->Members()) {
    if (!members.contains(NodeId(member.id()))) continue;
    level = std::min(level, std::max<uint32_t>(member.feature_level(), 1));
  }
  // Once there were leases, they must be able to end. Once there were users, every write may name
  // its user. A member that can't apply such commands has stopped, and must not hold up the others.
  const store::AppliedRecord applied = store_->applied();
  if (applied.leases_granted > 0) level = std::max(level, store::kFeatureLevelOfLeases);
  if (applied.auth_revision > 1) level = std::max(level, store::kFeatureLevelOfAuth);
  return level;
}

void ClusterApi::UpdateFeatureLevel() {
  const std::lock_guard lock(level_mutex_);
  raft_loop_->SetFeatureLevel(FeatureLevel());
}

etcdserverpb::Member ClusterApi::OwnAttributes() const {
  etcdserverpb::Member self;
  self.set_id(identity_.id.value());
  self.set_name(options_.name);
  self.set_feature_level(store::kFeatureLevel);
  for (const Url& url : options_.advertise_client_urls) self.add_clienturls(url.ToString());
  if (ClusterHistory history = identity_.history->Get(); !history.id.none()) {
    if (history.origin == HistoryOrigin::kRestored) history.id_holders = {identity_.id};
    self.set_history(EncodeClusterHistory(history));
  }
  return self;
}

void ClusterApi::PublishClock(const store::ClockNote& note, Term term,
                              std::function<void(Status)> done) {
  etcdserverpb::Member self = OwnAttributes();
  // Otherwise this would overwrite the id before the others have seen it.
  if (term == naming_term_ && self.history().empty()) self.set_history(proposed_history_);
  self.set_clock_note(store::EncodeClockNote(note));
  if (raft_loop_->feature_level() >= store::kFeatureLevelOfSharedCalendar) {
    store::AppendSharedCalendar(self.mutable_clock_note(), store_->calendar());
  }
  path_->SubmitOwn(store::CommandType::kMemberAttributes, self.SerializeAsString(), std::move(done),
                   term);
}

void ClusterApi::PublishAttributes() {
  if (publishing_.exchange(true)) return;
  // The raft thread calls this, and must not wait for a disk: heartbeats would be late.
  const auto publish = [this](const Status& caught_up) {
    readers_->Post([this, caught_up] {
      caught_up.ok() ? PublishUnlessStored() : PublishAgainUnlessStopped(caught_up);
    });
  };
  if (!identity_.history->Get().id.none()) return publish(Status::Ok());
  // This member may have named the history before a restart, and must not overwrite that.
  raft_loop_->ReadBarrier(publish, {}, /*internal=*/true);
}

bool ClusterApi::IsStored(const etcdserverpb::Member& attributes) const {
  return std::ranges::any_of(store_->Members(), [&attributes](etcdserverpb::Member member) {
    member.clear_clock_note();
    return member.SerializeAsString() == attributes.SerializeAsString();
  });
}

void ClusterApi::PublishUnlessStored() {
  LearnHistory();
  const etcdserverpb::Member self = OwnAttributes();
  if (IsStored(self)) {
    publishing_ = false;
    return;
  }
  path_->SubmitOwn(store::CommandType::kMemberAttributes, self.SerializeAsString(),
                   [this, had_id = !self.history().empty()](const Status& status) {
                     if (!status.ok()) return PublishAgainUnlessStopped(status);
                     publishing_ = false;
                     if (!had_id && !identity_.history->Get().id.none()) PublishAttributes();
                   });
}

// Publishing is idempotent, so any failure is worth another try.
void ClusterApi::PublishAgainUnlessStopped(const Status& status) {
  publishing_ = false;
  if (status.reason() != Reason::kStopped) PublishAttributes();
}

// The id is unique because only a leader that has seen none proposes one, and only in its own term.
void ClusterApi::NameHistory(Term term) {
  ClusterHistory history = identity_.history->Get();
  if (!history.id.none() || naming_ || publishing_ ||
      raft_loop_->feature_level() < store::kFeatureLevelOfHistories) {
    return;
  }
  const std::vector<etcdserverpb::Member> published = store_->Members();
  if (datadir::PublishedHistory(identity_.cluster_id, published)) return;
  // A voter that has yet to publish may have an id, if an older version founded the cluster with it.
  const bool have_all_published =
      std::ranges::all_of(AppliedConfiguration().voters, [&published](NodeId id) {
        return std::ranges::count(published, id.value(), &etcdserverpb::Member::id) > 0;
      });
  if (history.origin == HistoryOrigin::kAdopted && !have_all_published) return;
  etcdserverpb::Member self = OwnAttributes();
  if (!IsStored(self)) return;
  if (std::exchange(naming_term_, term) != term) {
    history.id = HistoryId(RandomId());
    proposed_history_ = EncodeClusterHistory(history);
  }
  self.set_history(proposed_history_);
  naming_ = true;
  path_->SubmitOwn(
      store::CommandType::kMemberAttributes, self.SerializeAsString(),
      [this](const Status& /*status*/) { naming_ = false; }, term);
}

void ClusterApi::LearnHistory() {
  if (ClusterHistory known = identity_.history->Get(); !known.id.none()) {
    if (known.origin != HistoryOrigin::kRestored) return;
    datadir::AddIdHolders(store_->Members(), &known);
    return identity_.history->Set(std::move(known));
  }
  const auto named = datadir::PublishedHistory(identity_.cluster_id, store_->Members());
  if (!named) return;
  identity_.history->Set(*named);
  LogInfo("this cluster has {}", DescribeHistory(*named));
  // The id must outlive the record of the member that gave it.
  PublishAttributes();
}

}  // namespace raftkv::server
