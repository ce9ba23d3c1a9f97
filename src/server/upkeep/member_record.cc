#include "server/upkeep/member_record.h"

#include <algorithm>
#include <utility>

#include "common/errors/reason.h"
#include "common/events/events.h"
#include "common/log.h"
#include "common/random_id.h"
#include "datadir/history_record.h"
#include "datadir/member_roles.h"
#include "store/records/shared_calendar.h"

namespace raftkv::server {

void MemberRecord::UpdateFeatureLevel() {
  {
    const MutexLock lock(&level_mutex_);
    const std::shared_ptr<const Membership> membership = member_->status().membership;
    LevelRise::Members members;
    // Count before reading the level. Otherwise a member that publishes in between would count without its level.
    if (membership != nullptr) {
      members.configured = membership->All().size();
      for (const etcdserverpb::Member& member : store_->Members())
        members.published += membership->Contains(NodeId(member.id())) ? 1 : 0;
    }
    members.common_level = LevelInUse(membership.get());
    member_->SetFeatureLevel(level_rise_.Follow(members, executor_->Now()));
  }
  if (!options_.holds_upgrades && !has_finalized_) return;
  const std::vector<etcdserverpb::Member> published = store_->Members();
  const auto stored = std::ranges::find(published, identity_.id.value(), &etcdserverpb::Member::id);
  if (stored == published.end()) return;
  holds_upgrade_ = stored->feature_level() < store::kFeatureLevel;
  etcdserverpb::Member due;
  SetLevels(published, &due);
  if (due.finalized_level() > stored->finalized_level()) PublishAttributes();
}

Status MemberRecord::Finalize() {
  for (const etcdserverpb::Member& member : store_->Members()) {
    if (std::max(member.feature_level(), member.supported_level()) >= store::kFeatureLevel)
      continue;
    return {Code::kFailedPrecondition,
            "raftkv: " + member.name() + " last ran an older version; upgrade all members first"};
  }
  has_finalized_ = true;
  LogEvent(EventKind::kMembers, LogLevel::kInfo, "finalizing the upgrade to feature level {}",
           store::kFeatureLevel);
  PublishAttributes();
  return Status::Ok();
}

// Each member raises its own level. So one that has gone back to the older version meanwhile still keeps
// the cluster's level down.
void MemberRecord::SetLevels(const std::vector<etcdserverpb::Member>& published,
                             etcdserverpb::Member* self) const {
  uint32_t finalized = has_finalized_ ? store::kFeatureLevel : 0;
  for (const etcdserverpb::Member& member : published)
    finalized = std::max(finalized, member.finalized_level());
  if (options_.holds_upgrades) {
    // The level in use is noted as well, so that an older member that joins can't lower it for good.
    const Membership applied = AppliedMembership();
    finalized = std::max(finalized, LevelInUse(&applied));
  }
  self->set_finalized_level(std::min(finalized, store::kFeatureLevel));
  const uint32_t level = options_.holds_upgrades ? self->finalized_level() : store::kFeatureLevel;
  self->set_feature_level(level);
  if (level < store::kFeatureLevel) self->set_supported_level(store::kFeatureLevel);
}

// Members that have never run in this cluster don't count.
// A restore drops what members have published, and must not end a hold by that.
uint32_t MemberRecord::LevelInUse(const Membership* membership) const {
  if (membership == nullptr) return store::kOldestFeatureLevel;
  const std::vector<etcdserverpb::Member> published = store_->Members();
  const uint32_t level = options_.holds_upgrades && published.empty()
                             ? member_->data().recovered.restored_level
                             : datadir::LowestPublishedLevel(*membership, published);
  // A member whose record is older can come back only with this version.
  return std::max(level, store::kOldestFeatureLevel);
}

Membership MemberRecord::AppliedMembership() const {
  return store_->Configuration().value_or(member_->data().recovered.log.membership);
}

etcdserverpb::Member MemberRecord::OwnAttributes() const {
  etcdserverpb::Member self;
  self.set_id(identity_.id.value());
  self.set_name(options_.name);
  self.set_backup_policy(backup_policy_);
  SetLevels(store_->Members(), &self);
  for (const Url& url : options_.advertise_client_urls) self.add_clienturls(url.ToString());
  if (ClusterHistory history = identity_.history->Get(); !history.id.none()) {
    if (history.origin == HistoryOrigin::kRestored) history.id_holders = {identity_.id};
    self.set_history(EncodeClusterHistory(history));
  }
  return self;
}

void MemberRecord::PublishClock(const store::ClockNote& note, Term term,
                                std::function<void(Status)> done) {
  etcdserverpb::Member self = OwnAttributes();
  // Otherwise this would overwrite the id before the others have seen it.
  if (term == naming_term_ && self.history().empty()) self.set_history(proposed_history_);
  self.set_clock_note(store::EncodeClockNote(note));
  store::AppendSharedCalendar(self.mutable_clock_note(), store_->calendar());
  member_->Propose(store::CommandType::kMemberAttributes, self.SerializeAsString(), term,
                   std::move(done));
}

void MemberRecord::PublishAttributes() {
  if (!identity_.history->Get().id.none() && !options_.holds_upgrades) return PublishAsCaughtUp();
  // This member may have named the history before a restart, and must not overwrite that. And one that
  // holds upgrades must know the cluster's present level.
  if (publishing_ || catching_up_.exchange(true)) return;
  member_->ReadBarrier([this](const Status& caught_up) {
    // The raft thread calls this, and must not wait for a disk: heartbeats would be late.
    executor_->RunSoon([this, caught_up] {
      const bool may_publish = caught_up.ok() && !publishing_.exchange(true);
      catching_up_ = false;
      if (may_publish) return PublishUnlessStored();
      if (!caught_up.ok() && caught_up.reason() != Reason::kStopped) PublishAttributes();
    });
  });
}

void MemberRecord::PublishAsCaughtUp() {
  if (!publishing_.exchange(true)) executor_->RunSoon([this] { PublishUnlessStored(); });
}

void MemberRecord::PublishAfterNewRoles(const Membership& members, Term term) {
  const auto has_roles = [](const Membership& each) {
    return each.HasPlacements() || !each.learners.empty();
  };
  // The former leader may have failed just after a change.
  if (std::exchange(roles_term_, term) != term || members != roles_) {
    if (has_roles(roles_) || has_roles(members)) must_publish_ = true;
    roles_ = members;
  }
  // An id that is being given must not be overwritten. Giving it is a command too.
  if (must_publish_ && !identity_.history->Get().id.none()) PublishAttributes();
}

bool MemberRecord::IsStored(const etcdserverpb::Member& attributes) const {
  return std::ranges::any_of(store_->Members(), [&attributes](etcdserverpb::Member member) {
    member.clear_clock_note();
    return member.SerializeAsString() == attributes.SerializeAsString();
  });
}

void MemberRecord::PublishUnlessStored() {
  LearnHistory();
  const etcdserverpb::Member self = OwnAttributes();
  const bool is_forced = must_publish_.exchange(false);
  if (!is_forced && IsStored(self)) {
    publishing_ = false;
    return;
  }
  member_->Propose(store::CommandType::kMemberAttributes, self.SerializeAsString(), Term(),
                   [this, is_forced, published = self.history()](const Status& status) {
                     if (!status.ok() && is_forced) must_publish_ = true;
                     if (!status.ok()) return PublishAgainUnlessStopped(status);
                     publishing_ = false;
                     if (published != OwnAttributes().history()) PublishAttributes();
                   });
}

// Publishing is idempotent, so any failure is worth another try.
void MemberRecord::PublishAgainUnlessStopped(const Status& status) {
  publishing_ = false;
  if (status.reason() != Reason::kStopped) PublishAttributes();
}

// The id is unique because only a leader that has seen none proposes one, and only in its own term.
void MemberRecord::NameHistory(Term term) {
  ClusterHistory history = identity_.history->Get();
  if (!history.id.none() || naming_ || catching_up_ || publishing_) return;
  const std::vector<etcdserverpb::Member> published = store_->Members();
  if (datadir::PublishedHistory(identity_.cluster_id, published)) return;
  const Membership applied = AppliedMembership();
  // A voter that has yet to publish may have an id, if an older version founded the cluster with it.
  const bool have_all_published = std::ranges::all_of(applied.voters, [&published](NodeId id) {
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
  member_->Propose(store::CommandType::kMemberAttributes, self.SerializeAsString(), term,
                   [this](const Status& /*status*/) { naming_ = false; });
}

void MemberRecord::LearnHistory() {
  const auto named = datadir::PublishedHistory(identity_.cluster_id, store_->Members());
  ClusterHistory known = identity_.history->Get();
  if (!known.id.none() && !(named && FollowsRollback(known, *named))) {
    if (known.origin != HistoryOrigin::kRestored) return;
    datadir::AddIdHolders(store_->Members(), &known);
    return identity_.history->Set(std::move(known));
  }
  if (!named) return;
  identity_.history->Set(*named);
  LogInfo("this cluster has {}", DescribeHistory(*named));
  // The id must outlive the record of the member that gave it.
  PublishAttributes();
}

}  // namespace raftkv::server
