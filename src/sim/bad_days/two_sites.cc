#include "sim/bad_days/two_sites.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <set>

#include "server/replica/site_rules.h"
#include "sim/bad_days/operator.h"

namespace raftkv::sim::bad_days {
namespace {

constexpr uint64_t kSitePatienceUs = 30 * kSecond;

std::string OtherSite(const std::string& site) { return site == "east" ? "west" : "east"; }

}  // namespace

std::string TwoSites::SiteOf(const Host& host) const {
  return host.position() < machines_.size() / 2 ? "east" : "west";
}

std::vector<Host*> TwoSites::MachinesAt(const std::string& site) const {
  std::vector<Host*> there = machines_.Draw(machines_.size());
  std::erase_if(there, [&](const Host* host) { return SiteOf(*host) != site; });
  return there;
}

std::string TwoSites::StandbySite() const {
  const Host* const leader = machines_.Leader();
  return leader == nullptr ? "west" : OtherSite(SiteOf(*leader));
}

bool TwoSites::Leads(const std::string& site) const {
  const Host* const leader = machines_.Leader();
  if (leader == nullptr || SiteOf(*leader) != site) return false;
  const raft::Core& core = leader->node.core();
  return !core.membership().IsJoint() && core.commit() >= core.config_index() &&
         core.membership().IsVoter(core.id()) && core.membership().IsActive(site) &&
         !core.membership().IsActive(OtherSite(site));
}

// --- Roles ----------------------------------------------------------------------------------------

// One change does it all, so that no backup or copy has sites for only some members.
void TwoSites::SetUp(Host* leader) {
  std::map<std::string, std::set<NodeId>> members;
  for (const Host* host : machines_) {
    if (host->runs()) members[SiteOf(*host)].insert(host->node.id());
  }
  if (members["east"].size() + members["west"].size() < machines_.size()) return;
  std::vector<std::set<NodeId>> ranks;
  if (rng_.Percent(50)) ranks = {{machines_.Any(&rng_)->node.id()}, members["west"]};
  const auto change = [members, ranks](server::ClusterView view) -> StatusOr<Membership> {
    for (const auto& [site, ids] : members) {
      RAFTKV_ASSIGN_OR_RETURN(view.membership, server::SetSite(view, ids, site));
    }
    RAFTKV_ASSIGN_OR_RETURN(view.membership, server::PreferLeaders(view, ranks));
    return server::SwitchSites(view, {{"east"}});
  };
  world_->Trace("the operator names the sites");
  leader->Do([&] { leader->node.ChangeMembers(change, [](const auto&) {}); });
}

void TwoSites::CheckOrSetUp() {
  Host* const leader = machines_.Leader();
  if (leader == nullptr) return;
  const Membership members = leader->node.core().membership();
  const uint64_t restores = world_->summary.bad_days[static_cast<size_t>(Event::kRestored)];
  const bool is_same_data = root_ == leader->cluster()->root && restores == restores_;
  root_ = leader->cluster()->root;
  restores_ = restores;
  // A newcomer's site is in the entry that added it, so the operator must name that site again.
  const bool must_name_again = world_->recoveries_from_newcomers != recoveries_from_newcomers_;
  recoveries_from_newcomers_ = world_->recoveries_from_newcomers;
  if (!members.HasPlacements() || must_name_again) {
    if (is_same_data && is_alone_ && !must_name_again)
      throw Violation("the members have lost their sites");
    const auto has_sites = [this] {
      const Host* const leading = machines_.RunningLeader();
      if (leading == nullptr) return false;
      const Membership& now = leading->node.core().membership();
      return std::ranges::none_of(now.All(),
                                  [&now](NodeId id) { return now.InfoOf(id).site.empty(); });
    };
    // Members that have just started are not ready, so this is repeated as by raftkvctl.
    for (int tries = 0; tries < 10 && !(has_sites() && Leads("east")); ++tries) {
      Host* const leading = machines_.RunningLeader();
      if (leading != nullptr && !has_sites()) SetUp(leading);
      world_->RunFor(2 * kSecond);
    }
    if (!machines_.AwaitWhole(kSitePatienceUs) || !Leads("east")) root_ = nullptr;
    return;
  }
  for (const Host* host : machines_) {
    if (!host->runs()) continue;
    const NodeId id = host->node.id();
    if (members.InfoOf(id).site != SiteOf(*host))
      throw Violation(host->name() + " is no longer at its site: " + raftkv::ToString(members));
    // That fault gives and takes votes at random.
    if (world_->plan().of(Fault::kMembership) != 0) continue;
    if (members.IsVoter(id) != (SiteOf(*host) == SiteOf(*leader)))
      throw Violation(host->name() + " has not the role of its site: " + raftkv::ToString(members));
  }
}

// --- A switch -------------------------------------------------------------------------------------

void TwoSites::RequestSwitch(Host* leader, const std::string& site) {
  const auto change = [site](const server::ClusterView& view) {
    return server::SwitchSites(view, {{site}});
  };
  leader->Do([&] {
    leader->node.ChangeMembers(change, [this, site](const StatusOr<Membership>& result) {
      world_->Trace("site switch " + site + ": " + result.status().ToString());
    });
  });
}

std::string TwoSites::BeginSwitch() {
  std::string site = StandbySite();
  world_->Trace("MISHAP: the operator switches to the site " + site);
  world_->RunFor(5 * kSecond);  // members that have just started are not ready
  Host* const leader = machines_.RunningLeader();
  if (leader == nullptr) return site;
  // Each holds from one step of the switch on.
  using Step = std::function<bool(const raft::Core&)>;
  const auto is_demoted = [](const raft::Core& core) {
    return !core.membership().IsVoter(core.id());
  };
  const std::array<Step, 5> steps{
      [](const raft::Core& core) { return core.membership().IsJoint(); },
      [](const raft::Core& core) {
        return core.membership().IsJoint() && core.durable_index() >= core.config_index();
      },
      is_demoted,
      [&](const raft::Core& core) {
        return is_demoted(core) && core.commit() >= core.config_index();
      },
      [&](const raft::Core& core) {
        return is_demoted(core) && core.role() != raft::Role::kLeader;
      }};
  const Step& has_reached = steps[rng_.Below(steps.size())];
  RequestSwitch(leader, site);
  const uint64_t deadline = world_->now() + kSecond;
  while (leader->runs() && !has_reached(leader->node.core())) {
    if (world_->now() > deadline) return site;
    world_->RunFor(50);
  }
  if (rng_.Percent(20)) return site;
  world_->Count(Event::kCrashInSwitch);
  const std::array<std::vector<Host*>, 5> choices{std::vector{leader}, machines_.Draw(1),
                                                  MachinesAt(site), MachinesAt(OtherSite(site)),
                                                  machines_.Draw(machines_.size())};
  for (Host* host : choices[rng_.Below(choices.size())]) {
    if (host->runs())
      host->Crash(rng_.Percent(50) ? world_->plan().power_loss() : CrashKind::kProcess,
                  rng_.Below(3 * kSecond));
  }
  return site;
}

void TwoSites::FinishSwitch(const std::string& site) {
  const uint64_t deadline = world_->now() + kSitePatienceUs;
  while (!Leads(site)) {
    if (world_->now() > deadline) {
      if (!is_alone_) return;
      throw Stuck("the votes don't move to " + site + ":" + machines_.ToString());
    }
    if (Host* const leader = machines_.RunningLeader()) RequestSwitch(leader, site);
    world_->RunFor(500 * kMillisecond);
  }
  world_->Count(Event::kSiteSwitch);
}

// --- A takeover -----------------------------------------------------------------------------------

void TwoSites::LoseActiveSite() {
  const std::string site = rng_.Percent(25) ? BeginSwitch() : StandbySite();
  world_->Trace("MISHAP: the site " + OtherSite(site) + " is lost");
  const std::vector<Host*> survivors = MachinesAt(site);
  // Then the standbys have different logs, and the lost site has writes that they lack.
  for (Host* host : survivors) {
    host->is_cut_off = rng_.Percent(60);
    world_->RunFor(rng_.Below(kSecond));
  }
  const std::vector<Host*> lost = MachinesAt(OtherSite(site));
  for (Host* host : lost) host->SwitchOff();
  for (Host* host : survivors) host->is_cut_off = false;
  world_->RunFor(rng_.Between(4 * kSecond, 14 * kSecond));

  // Other mishaps may have left no usable standby. The operator then repairs the cluster as usual.
  const auto has_site = [&](const Host* host) {
    return host->runs() && machines_.CanSurvive(*host) &&
           host->node.core().membership().InfoOf(host->node.id()).site == site;
  };
  const bool must_succeed =
      is_alone_ && world_->crashes_left == 0 && std::ranges::all_of(survivors, has_site);
  Index newest;
  for (const Host* host : survivors) {
    if (host->runs()) newest = std::max(newest, host->node.core().commit());
  }
  Host* const asked = survivors.front();
  if (has_site(asked) && !Leads(site)) {
    start::RecoverRequest wish;
    wish.set_offers_only_going_on(true);
    wish.set_is_takeover(true);
    Operator person(world_, &machines_, asked);
    if (const auto choice = person.Choose([](const start::Choice&) { return true; }, wish))
      person.CarryOut(*choice, wish);
    if (world_->RunUntil([&] { return Leads(site); }, kSitePatienceUs)) {
      const Host* const leader = machines_.Leader();
      world_->Count(Event::kTakeover);
      if (leader != asked) world_->Count(Event::kNomination);
      if (must_succeed && leader->node.core().last_index() < newest)
        throw Violation(leader->name() + " has taken over, although another standby had more");
    } else if (must_succeed) {
      throw Stuck("the site " + site + " does not take over:" + machines_.ToString());
    }
  }
  world_->RunFor(rng_.Below(8 * kSecond));
  for (Host* host : lost) {
    host->SwitchOn();
    if (rng_.Percent(50)) world_->RunFor(rng_.Below(4 * kSecond));
  }
}

}  // namespace raftkv::sim::bad_days
