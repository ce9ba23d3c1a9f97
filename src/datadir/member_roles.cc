#include "datadir/member_roles.h"

#include <algorithm>
#include <ranges>
#include <sstream>
#include <utility>

#include "common/identity.h"
#include "datadir/open.h"
#include "datadir/small_files.h"
#include "store/records/command.h"
#include "wal/log_store.h"

namespace raftkv::datadir {
namespace {

// It is in the database's folder, so that it moves with the database.
constexpr char kRestoredLevelFile[] = "restored-level";

bool VotedOrReturnsAsVoter(const Membership& members, NodeId id) {
  return members.Contains(id) ? members.IsMeantToVote(id) : !members.InfoOf(id).returns_as_learner;
}

// Returns the id under which `member` was in the former cluster, or none.
NodeId FindPredecessor(const RestoredMember& member, const Membership& former,
                       std::span<const etcdserverpb::Member> published) {
  for (const auto& [id, info] : former.info) {
    // A removed member keeps its placement only if a recovery has left it out.
    const bool counts = former.Contains(id) || info.has_placement();
    if (counts && std::ranges::is_permutation(info.peer_urls, member.peer_urls)) return id;
  }
  // Names such as "default" are too common to take a vote away from a member without a site.
  for (const etcdserverpb::Member& each : published) {
    const NodeId id(each.id());
    if (each.name() == member.name && !former.InfoOf(id).site.empty()) return id;
  }
  return {};
}

// Members of sites that a restore in place leaves out come back in their roles, as after a recovery. Their
// ids are stand-ins, because the flags may give their nodes the former ones again. `new_site` is set if the
// restore has made a standby site the active one.
void RememberLeftOut(const Membership& former, const std::string& new_site, Membership* restored) {
  const auto is_restored = [restored](const MemberInfo& old) {
    return std::ranges::any_of(restored->All(), [&](NodeId id) {
      return std::ranges::find_first_of(restored->InfoOf(id).peer_urls, old.peer_urls) !=
             restored->InfoOf(id).peer_urls.end();
    });
  };
  if (std::ranges::none_of(former.info | std::views::values, is_restored)) return;
  for (const auto& [id, info] : former.info) {
    if (info.site.empty() || info.peer_urls.empty() || is_restored(info)) continue;
    const NodeId stand_in(Digest64("left out " + info.peer_urls.front()));
    restored->removed.insert(stand_in);
    restored->info[stand_in] = {
        info.peer_urls, /*promote=*/false, info.site, info.leader_priority,
        new_site.empty() ? !VotedOrReturnsAsVoter(former, id) : info.site != new_site};
  }
}

// Returns the feature level that the source of a restore is known to have reached. A level that is too
// low can be finalized, but one that is too high ends a hold for good.
uint32_t LevelOfSource(const Membership& former, std::span<const etcdserverpb::Member> published) {
  // A salvage has no configuration, and a file in etcd's format may have none. etcd's own has no levels.
  const bool knows_members = !former.All().empty();
  std::map<NodeId, uint32_t> levels;
  uint32_t reached = store::kOldestFeatureLevel;
  for (const etcdserverpb::Member& member : published) {
    const NodeId id(member.id());
    if (!knows_members || former.Contains(id)) levels[id] = member.feature_level();
    reached = std::max(reached, member.finalized_level());
  }
  if (!levels.empty()) reached = std::max(reached, std::ranges::min(levels | std::views::values));
  return std::min(reached, store::kFeatureLevel);
}

}  // namespace

uint32_t LowestPublishedLevel(const Membership& members,
                              std::span<const etcdserverpb::Member> published) {
  std::map<NodeId, uint32_t> levels;
  for (const etcdserverpb::Member& member : published) {
    const NodeId id(member.id());
    if (members.Contains(id)) levels[id] = member.feature_level();
  }
  uint32_t lowest = store::kFeatureLevel;
  for (const auto& [id, level] : levels) lowest = std::min(lowest, level);
  return lowest;
}

Membership AloneIn(Membership members, NodeId self, const std::vector<std::string>& peer_urls,
                   ReturningRoles roles) {
  const std::string own_site = members.InfoOf(self).site;
  for (auto& [id, info] : members.info) {
    if (roles == ReturningRoles::kSurvivorsSiteVotes && !info.site.empty()) {
      info.returns_as_learner = info.site != own_site;
    } else {
      info.returns_as_learner = !VotedOrReturnsAsVoter(members, id);
    }
  }
  members.removed.merge(members.All());
  members.removed.erase(self);
  members.voters = {self};
  members.outgoing.clear();
  members.learners.clear();
  members.info[self] = {peer_urls, /*promote=*/false, own_site,
                        members.InfoOf(self).leader_priority};
  return members;
}

Membership RestoredMembership(const std::vector<RestoredMember>& members, const Membership& former,
                              std::span<const etcdserverpb::Member> published) {
  // 0.5.0 makes every member of an older backup a voter, and all members must begin alike.
  const bool keeps_roles = former.HasPlacements() ||
                           LowestPublishedLevel(former, published) >= store::kOldestFeatureLevel;
  Membership restored;
  bool has_former_voter = false;
  for (const RestoredMember& member : members) {
    const NodeId before = keeps_roles ? FindPredecessor(member, former, published) : NodeId();
    const MemberInfo& info = former.InfoOf(before);
    restored.info[member.id] = {member.peer_urls, /*promote=*/false, info.site,
                                info.leader_priority};
    (VotedOrReturnsAsVoter(former, before) ? restored.voters : restored.learners).insert(member.id);
    has_former_voter = has_former_voter || (!before.none() && restored.voters.contains(member.id));
  }
  std::string new_site;
  if (!has_former_voter && restored.voters.size() < restored.learners.size()) {
    // A standby is restored, perhaps with a new machine that must not be the only voter.
    new_site = restored.InfoOf(*restored.learners.begin()).site;
    restored.voters.merge(restored.MembersAt(new_site));
    std::erase_if(restored.learners,
                  [&restored](NodeId id) { return restored.voters.contains(id); });
  }
  RememberLeftOut(former, new_site, &restored);
  return restored;
}

void SetRestoredMembers(std::vector<RestoredMember> members, store::RestoreOptions* options) {
  for (const RestoredMember& member : members) options->members.push_back(member.id);
  options->make_raft_meta = [members = std::move(members)](
                                const Membership& former,
                                std::span<const etcdserverpb::Member> published) {
    const LogPosition start = store::kRestoredPosition;
    return wal::LogStore::BootstrapRecords(RestoredMembership(members, former, published), start,
                                           {start.term, NodeId(), start.index});
  };
  options->on_made = [](const store::EngineOptions& engine, const Membership& former,
                        std::span<const etcdserverpb::Member> published) {
    return WriteRestoredLevel(engine, LevelOfSource(former, published));
  };
}

Status WriteRestoredLevel(const store::EngineOptions& engine, uint32_t level) {
  if (level == store::kFeatureLevel) return Status::Ok();
  return WriteSmallFile(engine.path, kRestoredLevelFile, std::to_string(level) + "\n", engine.env);
}

uint32_t ReadRestoredLevel(const std::string& data_dir, rocksdb::Env* env) {
  uint32_t level = 0;
  std::istringstream(ReadSmallFile(DatabasePath(data_dir), kRestoredLevelFile, env).value_or("")) >>
      level;
  return level == 0 ? store::kFeatureLevel : std::min(level, store::kFeatureLevel);
}

}  // namespace raftkv::datadir
