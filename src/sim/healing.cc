// Healing: a node that refuses its directory asks the leader for a new member in its place.
#include <algorithm>
#include <string>
#include <vector>

#include "server/replica/member_rules.h"
#include "sim/cluster.h"
#include "sim/units.h"

namespace raftkv::sim {
namespace {

std::vector<std::string> PeerUrlsOf(NodeId id) {
  return {"http://node" + std::to_string(id.value()) + ":2380"};
}

// Simulated members need no addresses, so they get them only here.
StatusOr<Membership> HealByUrls(server::ClusterView view, NodeId old, NodeId fresh) {
  for (const NodeId id : view.membership.All()) {
    view.membership.info.try_emplace(id, MemberInfo{PeerUrlsOf(id)});
  }
  return server::HealMember(view, {PeerUrlsOf(old), fresh});
}

}  // namespace

void Cluster::GiveUp(Host* host) {
  ++summary_.refused;
  host->lost = true;
  if (plan_.of(Fault::kHeal) == 0) return;
  // The machine under its new id is a host of its own. It is added later, because the caller may be
  // going through the hosts.
  At(0, [this, host] {
    host->successor = hosts_.Add(plan_.node, dice_.RngOf(Fault::kHeal).Next(), &checker_);
    host->successor->tick_us = host->tick_us;
    host->successor->lost = true;  // until the leader has answered
    AskToHeal(host);
  });
}

// Goes on for the rest of the run, because a change that is not committed may be undone.
void Cluster::AskToHeal(Host* host) {
  At(dice_.RngOf(Fault::kHeal).Between(1, 2 * plan_.of(Fault::kHeal)),
     [this, host] { AskToHeal(host); });
  Host* const leader = hosts_.RunningLeader(now_);
  const NodeId old = host->node.id();
  const NodeId fresh = host->successor->node.id();
  if (leader == nullptr || !network_.Reaches(old, leader->node.id())) return;
  if (!host->successor->lost && leader->node.core().membership().Contains(fresh)) return;
  Do(leader, [&] {
    leader->node.ChangeMembers(
        [old, fresh](const server::ClusterView& view) { return HealByUrls(view, old, fresh); },
        [this, host, leader](const StatusOr<Membership>& answer) {
          if (!answer.ok() && answer.status().code() != Code::kAlreadyExists) return;
          TakeHealAnswer(host, leader->node.core().membership());
        });
  });
}

void Cluster::TakeHealAnswer(Host* host, const Membership& members) {
  Host* const successor = host->successor;
  if (members.Contains(host->node.id())) {
    throw Violation(host->node.name() + " is healed under its id, but has forgotten its promises");
  }
  if (!successor->lost) return;
  if (members.IsVoter(successor->node.id())) {
    throw Violation(successor->node.name() + " counts for the majority before it has any data");
  }
  Trace(host->node.name() + " comes back as " + successor->node.name());
  dice_.Happened(Fault::kHeal);
  successor->lost = false;
  At(0, [this, successor] { Start(successor); });
}

bool Cluster::IsHealing() const {
  const Host* const leader = hosts_.Leader();
  return std::ranges::any_of(hosts_, [leader](const auto& host) {
    return host->successor != nullptr &&
           (leader == nullptr ||
            !leader->node.core().membership().IsVoter(host->successor->node.id()));
  });
}

}  // namespace raftkv::sim
