#include "start/decide_rollback.h"
#include <fmt/core.h>
#include <algorithm>
#include "common/text.h"
#include "raft/quorum.h"
#include "start/rules.h"

namespace raftkv::start {
namespace {

// Returns kNone for a member that is silent.
Rollback StateOf(NodeId id, const Standing& own, const Membership& members,
                 std::span<const Peer> peers) {
  if (id == own.member) return own.rollback;
  const auto info = members.info.find(id);
  for (const Peer& peer : peers) {
    const bool is_it = info != members.info.end() ? ShareUrl(info->second.peer_urls, {peer.url})
                                                  : !peer.standing || peer.standing->member == id;
    const Rollback state = peer.standing ? peer.standing->rollback : peer.without_data;
    if (is_it && state != Rollback::kNone) return state;
  }
  return Rollback::kNone;
}

}  // namespace

RollbackDecision DecideRollback(const Standing& own, const Membership& members,
                                const backup::NewerBackup& newer, std::span<const Peer> peers,
                                bool restores_unasked) {
  using enum Rollback;
  using Step = RollbackDecision::Action;
  std::map<NodeId, Rollback> states;
  Urls missing;
  for (const NodeId id : members.All()) {
    states[id] = StateOf(id, own, members, peers);
    if (states[id] != kNone) continue;
    missing.push_back(members.info.contains(id) ? Join(members.info.at(id).peer_urls, ",")
                                                : fmt::format("member {:x}", id.value()));
  }
  const auto has = [&states](Rollback state) {
    return std::ranges::any_of(states, [state](const auto& each) { return each.second == state; });
  };
  if (has(kAccepted)) return {Step::kAccept};
  if (has(kRejected) && own.rollback == kConflict) return {Step::kReject};

  // An empty member proves nothing, because its volume may only be late.
  const bool is_proved = !members.voters.empty() && raft::HasQuorum(members, [&states](NodeId id) {
    return states.at(id) != kNone && states.at(id) != kEmpty;
  });
  if (!is_proved && (!newer.has_successor || !own.leader.none())) return {Step::kLag};
  const std::string advice = "Run raftkvctl recover on a member's machine to see the choices.";
  if (has(kConflict)) {
    return {Step::kWait,
            "The members also have writes that the backup lacks, so neither is given up "
            "automatically. " +
                advice};
  }
  if (!missing.empty()) {
    return {Step::kWait, fmt::format("The cluster waits for {}, which may have newer data. {}",
                                     Join(missing, ", "), advice)};
  }
  if (!is_proved && !has(kRejected))
    return {Step::kWait, "Other members have no data. Mount their volumes. " + advice};
  const bool is_chosen = has(kRejected) || (has(kSetAside) && !restores_unasked);
  if (is_chosen || restores_unasked) return {.action = Step::kRestore, .is_chosen = is_chosen};
  return {Step::kWait, "The backup has every write that the members have, and more. " + advice};
}

}  // namespace raftkv::start
