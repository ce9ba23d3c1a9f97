#include "start/decide_running.h"

#include <algorithm>
#include <cstdlib>
#include <set>
#include <vector>

#include "datadir/start_record.h"
#include "start/decide_doubt.h"
#include "start/rules.h"
#include "start/survey.h"

namespace raftkv::start {
namespace {

constexpr int64_t kClocksAgreeWithinMs = 1000;

// The machine of a member that was left behind may be used for another cluster by now.
bool IsStranger(const Standing& own, const Flags& flags, const Peer& peer) {
  const Standing* const data = UsableData(peer);
  return data != nullptr && ListedAt(own.membership, peer.url).none() &&
         HoldsOtherHistory(own, *data) && !FindRecoveryWithout(*data, own) &&
         !FindRecoveryWithout(own, *data) && !FindRecoveryBeside(own, *data) &&
         FindMember(peer, own.peer_urls) == nullptr && !own.membership.voters.empty() &&
         !std::ranges::contains(UrlsOnlyInFlags(own, flags), peer.url) &&
         !std::ranges::contains(flags.members, data->name, &ClusterMember::name);
}

}  // namespace

const Peer* FindOriginal(const Standing& own, std::span<const Peer> peers) {
  for (const Peer& peer : peers) {
    // The member's recorded address may also lead to this very node.
    if (peer.standing && IsSameMember(own, *peer.standing) &&
        peer.standing->peer_urls != own.peer_urls) {
      return &peer;
    }
  }
  return nullptr;
}

const Peer* FindHealer(const Standing& own, std::span<const Peer> peers) {
  for (const Peer& peer : peers) {
    if (!peer.standing || !peer.has_majority()) continue;
    const Standing& other = *peer.standing;
    if (other.is_damaged || HoldsOtherHistory(own, other)) continue;
    if (own.leader == own.member ? own.membership.IsVoter(other.member)
                                 : other.member == own.leader)
      return &peer;
  }
  return nullptr;
}

Departure DecideDeparture(const Standing& own, std::vector<Peer> peers, size_t known) {
  using enum Departure::Reason;
  // A recovered node at an address that was never a member's may be a copy that someone is trying
  // out. Only an operator's word takes this member there.
  for (Peer& peer : std::span(peers).subspan(known)) {
    if (!IsGivenUpBy(peer, own)) peer = {};
  }
  for (const Peer& peer : peers) {
    if (!peer.standing || !HoldsOtherHistory(own, *peer.standing)) continue;
    if (IsGivenUpBy(peer, own)) {
      return {kGivenUp, peer.url,
              "an operator has given up this member's data, so that it joins " +
                  DescribeHistory(peer.standing->history)};
    }
    if (WasRestoredOtherwise(peer, own))
      return {kRestoredOtherwise, peer.url, "the other members were restored from another backup"};
    const auto recovery = FindRecoveryWithout(own, *peer.standing);
    if (recovery && !WentOnAfter(*recovery, peer, own, peers)) {
      return {kLeftOut, peer.url,
              std::string("this member was removed from the cluster: ") + datadir::kLeftOutNote};
    }
  }
  return {};
}

ClockLead FindClockLead(const Standing& own, std::span<const Peer> peers) {
  std::set<NodeId> heard;
  std::vector<int64_t> leads_ms{0};
  for (const Peer& peer : peers) {
    if (!peer.standing || HoldsOtherHistory(own, *peer.standing)) continue;
    if (heard.insert(peer.standing->member).second) leads_ms.push_back(-peer.clock_ahead_ms);
  }
  std::ranges::sort(leads_ms);
  // Of two in the middle, the higher makes writes seem later, which errs towards keeping them.
  const int64_t median_ms = leads_ms[leads_ms.size() / 2];
  const auto agreeing = std::ranges::count_if(leads_ms, [median_ms](int64_t lead_ms) {
    return std::abs(lead_ms - median_ms) <= kClocksAgreeWithinMs;
  });
  const size_t half = std::max<size_t>(own.membership.voters.size() / 2, 1);
  return {median_ms, !heard.empty(), static_cast<size_t>(agreeing) > half};
}

bool BelongsInSurvey(const Standing& own, const Flags& flags, const Urls& missed,
                     const Peer& peer) {
  const bool was_removed = peer.waiting && peer.waiting->wait == Wait::kForMembers;
  // A member that a restore has left out may be unable to start, and only the flags still name it.
  const bool may_be_left_out =
      !own.history.ancestors.empty() && !backup::PeerUrlsOf(own.membership).contains(peer.url);
  return ((Responds(peer) ? !was_removed : may_be_left_out) ||
          std::ranges::contains(missed, peer.url)) &&
         !IsStranger(own, flags, peer);
}

}  // namespace raftkv::start
