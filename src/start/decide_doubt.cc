#include "start/decide_doubt.h"

#include <algorithm>
#include <functional>

#include "common/mutation.h"
#include "raft/quorum.h"
#include "start/rules.h"

namespace raftkv::start {
namespace {

bool IsClusterOfOne(const Standing& node) {
  return node.membership.voters == std::set{node.member};
}

// Such a site has a quorum by itself, so Raft does not tell it of a takeover.
bool CanServeBesideOtherSite(const Standing& own) {
  const Membership& members = own.membership;
  const std::string& site = members.InfoOf(own.member).site;
  const auto is_here = [&](NodeId id) { return members.InfoOf(id).site == site; };
  const auto is_elsewhere = [&](NodeId id) {
    return !is_here(id) && !members.InfoOf(id).site.empty();
  };
  return !site.empty() && !members.voters.empty() && raft::HasQuorum(members, is_here) &&
         std::ranges::any_of(members.All(), is_elsewhere);
}

bool RulesOutTakeover(const Standing& own, const Standing& other) {
  if (HoldsOtherHistory(own, other)) return false;
  const Membership& members = own.membership;
  const std::string& site = members.InfoOf(other.member).site;
  if (site != members.InfoOf(own.member).site) return !site.empty();
  return other.wait == Wait::kNone && members.IsVoter(other.member);
}

// Returns whether `other` was recovered from a history that `own` came from too, and has taken writes since.
bool HasGoneOnFromAncestor(const Standing& own, const Standing& other) {
  if (other.history.ancestors.empty() || DescendsFrom(own.history, other.history.id)) return false;
  const HistoryBranch& branch = other.history.ancestors.front();
  return branch.is_recovery && !branch.is_rollback && DescendsFrom(own.history, branch.id) &&
         other.last_write.index > branch.position.index;
}

// Returns whether `peer` has acknowledged writes that this member lacks, and that no operator has given up.
bool IsRival(const Standing& own, const Peer& peer, std::span<const Peer> peers, bool was_rival) {
  if (!peer.standing || own.is_contradicted || !HoldsOtherHistory(own, *peer.standing))
    return false;
  const Standing& other = *peer.standing;
  const NodeId listed = ListedAt(own.membership, peer.url);
  if (!listed.none() && listed == IdThatGivesUp(other.history, listed.value())) return false;
  if (const auto recovery = FindRecoveryWithout(own, other))
    return WentOnAfter(*recovery, peer, own, peers);
  // Only the side that was left behind can tell whether it has gone on.
  if (FindRecoveryWithout(other, own))
    return was_rival || other.wait == Wait::kSplit || other.is_contradicted;
  if (const auto recovery = FindRecoveryBeside(own, other))
    return was_rival || other.last_write.index > recovery->position.index;
  // The other node has stopped because this cluster lists it (IsClaimedBy), but it took writes before that.
  if (!listed.none() && other.wait == Wait::kSplit && HasGoneOnFromAncestor(own, other))
    return true;
  // A rival that has begun yet another history has taken its writes along.
  if (own.history.id != other.history.id) return was_rival;
  return !own.history.id.none() &&
         SharedTo(other, own) < std::min(other.last_write.index, other.outline.commit);
}

// Returns whether an operator has given up the rival's data, by a removal, a healing or a recovery.
bool IsGivenUp(const Standing& own, const StartRecord::Rival& rival) {
  const NodeId listed = ListedAt(own.membership, rival.peer_url());
  if (listed.value() == rival.listed_as()) return false;
  const ClusterHistory history{HistoryId(rival.history())};
  return (listed.none() && !rival.is_gone()) || rival.history() == 0 ||
         listed == IdThatGivesUp(history, listed.value()) ||
         listed == IdOfLeftOut(history, listed.value());
}

// A member that has gone on alone from an old copy may find its address in a cluster that was restored from
// the same history. That cluster needs no quorum to have newer writes.
bool IsClaimedBy(const Peer& peer, const Standing& own) {
  if (own.leader.none() || !peer.standing) return false;
  if (FindMember(peer, own.peer_urls) != nullptr) return true;
  const Standing& other = *peer.standing;
  const auto is_own_ancestor = [&own](HistoryId id) { return DescendsFrom(own.history, id); };
  return ListedAt(own.membership, peer.url).none() && !is_own_ancestor(other.history.id) &&
         !ListedAt(other.membership, own.peer_urls.front()).none() &&
         std::ranges::any_of(other.history.ancestors, is_own_ancestor, &HistoryBranch::id);
}

}  // namespace

Wait Doubts::wait() const {
  if (Mutated(Mutation::kDoubtsIgnored)) return Wait::kNone;
  if (by_answers || !rivals.empty()) return Wait::kSplit;
  return of_other_site ? Wait::kOtherSite : Wait::kNone;
}

Urls UrlsOnlyInFlags(const Standing& own, const Flags& flags) {
  if (!own.membership.IsVoter(own.member)) return {};
  std::set<std::string> known;
  for (const std::string& url : backup::PeerUrlsOf(own.membership))
    known.insert(backup::AddressOf(url));
  Urls urls;
  size_t unknown = 0;
  for (const ClusterMember& member : flags.members) {
    if (member.name == flags.name || own.membership.Contains(member.id) ||
        known.contains(backup::AddressOf(member.peer_urls.front()))) {
      continue;
    }
    ++unknown;
    AddUrls(member.peer_urls, flags.peer_urls, &urls);
  }
  return 2 * unknown >= flags.members.size() ? urls : Urls();
}

Doubts DoubtsAtStart(const Standing& own, const Flags& flags, const StartRecord& record) {
  return {CanServeBesideOtherSite(own),
          !UrlsOnlyInFlags(own, flags).empty(),
          {record.rivals().begin(), record.rivals().end()}};
}

Doubts ReviseDoubts(Doubts doubts, const Standing& own, const Flags& flags,
                    std::span<const Peer> peers) {
  std::erase_if(doubts.rivals, std::bind_front(IsGivenUp, std::cref(own)));
  for (StartRecord::Rival& rival : doubts.rivals) {
    if (ListedAt(own.membership, rival.peer_url()).value() != rival.listed_as())
      rival.set_is_gone(true);
  }
  doubts.of_other_site = doubts.of_other_site && CanServeBesideOtherSite(own);
  doubts.by_answers = false;
  const Urls only_in_flags = UrlsOnlyInFlags(own, flags);
  for (const Peer& peer : peers) {
    if (!peer.standing) continue;
    const Standing& other = *peer.standing;
    if (RulesOutTakeover(own, other)) doubts.of_other_site = false;
    // Nodes that were restored from one file are alike until each has committed an id.
    const bool is_other_cluster =
        HoldsOtherHistory(own, other) ||
        (IsClusterOfOne(own) && IsClusterOfOne(other) && other.run != own.run);
    if (is_other_cluster &&
        (std::ranges::contains(only_in_flags, peer.url) || IsClaimedBy(peer, own)))
      doubts.by_answers = true;

    // Only a member that has met a rival itself names it, so two members can't keep each other waiting.
    if (!is_other_cluster && other.wait == Wait::kSplit && !other.why.empty())
      doubts.by_answers = true;

    const auto known = std::ranges::find(doubts.rivals, peer.url, &StartRecord::Rival::peer_url);
    const bool was_rival = known != doubts.rivals.end();
    if (IsRival(own, peer, peers, was_rival)) {
      StartRecord::Rival& rival = was_rival ? *known : doubts.rivals.emplace_back();
      rival.set_peer_url(peer.url);
      rival.set_listed_as(ListedAt(own.membership, peer.url).value());
      rival.set_history(other.history.id.value());
      rival.clear_is_gone();
    } else if (was_rival && !known->is_gone()) {
      doubts.rivals.erase(known);
    }
  }
  return doubts;
}

}  // namespace raftkv::start
