#include "server/replica/change_safety.h"

#include <algorithm>
#include <string_view>
#include <vector>

#include "common/etcd_errors.h"
#include "common/log.h"
#include "common/mutation.h"
#include "common/text.h"

namespace raftkv::server {
namespace {

// Holds the voters before or after a change.
struct Voters {
  std::set<NodeId> all;
  std::set<NodeId> alive = {};
  std::set<NodeId> sound = {};  // alive, and not damaged

  void AddAlive(NodeId id, const ChangeTerms& terms) {
    alive.insert(id);
    if (!terms.damaged.contains(id)) sound.insert(id);
  }
  bool has_quorum() const { return alive.size() > all.size() / 2; }
  // Returns how many more of them may fail.
  size_t spare() const { return sound.size() - std::min(sound.size(), all.size() / 2 + 1); }
};

std::string_view WithoutScheme(std::string_view url) { return url.substr(url.find('/') + 1); }

// A member that keeps none of its addresses can't be reached until it is started at a new one. The
// scheme is no part of that, because one port serves both during the switch to TLS. Nobody has to
// reach a sole voter.
bool MovesAway(const Membership& now, const Membership& target, NodeId id) {
  const std::vector<std::string>& urls = now.InfoOf(id).peer_urls;
  return target.voters.size() > 1 && !urls.empty() &&
         std::ranges::find_first_of(urls, target.InfoOf(id).peer_urls, {}, WithoutScheme,
                                    WithoutScheme) == urls.end();
}

Voters VotersBefore(const ClusterView& view, const ChangeTerms& terms) {
  Voters voters{view.membership.voters};
  for (const NodeId id : voters.all) {
    if ((view.active.contains(id) || view.awaited.contains(id)) && !view.stuck.contains(id))
      voters.AddAlive(id, terms);
  }
  return voters;
}

Voters VotersAfter(const ClusterView& view, const Membership& target, const ChangeTerms& terms) {
  Voters voters{target.voters};
  for (const NodeId id : voters.all) {
    // A preview may look ahead to members that get their votes only once they run.
    const bool is_future = terms.is_preview && !view.membership.Contains(id);
    const bool runs = view.active.contains(id) && !view.stuck.contains(id);
    if (is_future || (runs && !MovesAway(view.membership, target, id))) voters.AddAlive(id, terms);
  }
  return voters;
}

size_t CountBeingHealed(const Membership& members) {
  return static_cast<size_t>(std::ranges::count_if(members.learners, [&](NodeId id) {
    const MemberInfo& info = members.InfoOf(id);
    return info.promote && std::ranges::any_of(members.removed, [&](NodeId former) {
             return members.InfoOf(former).peer_urls == info.peer_urls;
           });
  }));
}

std::string DescribeVoters(const Voters& voters, const ClusterView& view,
                           const ChangeTerms& terms) {
  std::vector<std::string> names;
  for (const NodeId id : voters.all) {
    const auto name = terms.names.find(id);
    names.push_back(name != terms.names.end() ? name->second : fmt::format("{:x}", id.value()));
    if (voters.sound.contains(id)) continue;
    names.back() += voters.alive.contains(id)  ? " (damaged)"
                    : view.stuck.contains(id)  ? " (stuck)"
                    : view.active.contains(id) ? " (out of reach until it has moved)"
                                               : " (down)";
  }
  std::ranges::sort(names);
  const size_t spare = voters.spare();
  return raftkv::Join(names, ", ") + "; " +
         (voters.all.size() == 1 ? "no other voter has the data"
          : spare == 0
              ? "one failure stops the cluster"
              : fmt::format("the cluster survives {} failure{}", spare, spare == 1 ? "" : "s"));
}

}  // namespace

Status JudgeChange(const ClusterView& view, const Membership& target, const ChangeTerms& terms) {
  const Membership& now = view.membership;
  const auto moves = [&](NodeId id) { return MovesAway(now, target, id); };
  if (target.voters == now.voters && std::ranges::none_of(now.voters, moves)) return Status::Ok();
  const Voters before = VotersBefore(view, terms);
  const Voters after = VotersAfter(view, target, terms);

  // Members that are being healed count as missing voters, so that damaged members take turns.
  if (now.IsVoter(terms.can_wait) && !target.IsVoter(terms.can_wait) &&
      after.alive.size() <= (after.all.size() + CountBeingHealed(target)) / 2 &&
      !Mutated(Mutation::kHealWithoutTurns)) {
    return {Code::kUnavailable, "its vote is needed while others are down or being healed"};
  }
  if (!after.has_quorum())
    return after.all.size() > before.all.size() ? ErrUnhealthy() : ErrNotEnoughStarted();

  const bool leaves_one_copy = after.all.size() == 1 && before.sound.size() > 1;
  if (!terms.is_preview || (after.spare() >= before.spare() && !leaves_one_copy))
    return Status::Ok();
  return {kLessSafe,
          fmt::format("Voters now:        {}\nVoters afterwards: {}",
                      DescribeVoters(before, view, terms), DescribeVoters(after, view, terms))};
}

}  // namespace raftkv::server
