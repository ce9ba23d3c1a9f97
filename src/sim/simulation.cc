#include "sim/simulation.h"

#include <algorithm>

#include "sim/bad_days/old_copies.h"
#include "sim/judges/backup_judge.h"

namespace raftkv::sim {
namespace {

// This leaves time for twenty elections, and for leases to end.
constexpr uint64_t kPatienceUs = 120 * kSecond;

// A member whose disk has lost data may stay down, unless it can heal.
bool IsExcused(const Host& host) {
  const bool is_rotten = host.truth() != nullptr && host.truth()->is_rotten;
  return host.is_at_risk && !host.runs() && (is_rotten || !host.flags.heals);
}

}  // namespace

void Simulation::Run() {
  const Plan& plan = world_.plan();
  if (plan.has_old_copies) return bad_days::OldCopies(&world_, &site_).Play();
  faults_.Start();
  sickness_.Start();
  filler_.Start();
  story_.Play();
  world_.is_calm = false;
  const auto has_had_enough = [&] {
    return world_.summary.steps >= plan.steps &&
           (!plan.is_preset || (sickness_.is_done() && filler_.is_done()));
  };
  if (!world_.RunUntil(has_had_enough, 7200 * kSecond) && world_.summary.steps >= plan.steps)
    throw Stuck("the preset's clients do not finish");

  faults_.Calm();
  site_.SwitchOn();
  site_.SetWriting(true);
  if (!MayNeedOperator()) AwaitService();
  CheckStates();  // What has rotted where nobody has looked yet is found now.
  site_.Repair();
  if (plan.of(Fault::kLostMajority) > 0 && site_.size() > 1) story_.RecoverFromLostMajority();
  AwaitRest();
  CheckStates();
  CheckDisks();
}

// After changes of the membership, a minority of the machines may be a majority of the voters.
bool Simulation::MayNeedOperator() const {
  return world_.plan().of(Fault::kMembership) > 0 && std::ranges::any_of(site_, &Host::is_at_risk);
}

// Without any help, writes must succeed again, and all members must catch up.
void Simulation::AwaitService() {
  const auto serves = [this, since = world_.now()] {
    const Host* const leader = site_.Leader();
    if (leader == nullptr) return false;
    const Membership& members = leader->node.core().membership();
    const auto host_of = [&](NodeId id) -> const Host& {
      return *world_.HostAt(members.info.at(id).peer_urls.front());
    };
    // Only its own member or an operator can end the alarm NOSPACE.
    const auto awaits_operator = [&](const etcdserverpb::AlarmMember& alarm) {
      const NodeId id(alarm.memberid());
      return alarm.alarm() == etcdserverpb::NOSPACE && members.Contains(id) &&
             IsExcused(host_of(id));
    };
    if (site_.acknowledged_at() <= since &&
        std::ranges::none_of(leader->node.store().Alarms(), awaits_operator))
      return false;
    return std::ranges::all_of(members.All(), [&](NodeId id) {
      const Host& host = host_of(id);
      if (IsExcused(host)) return true;
      return bad_days::Site::HasCaughtUp(host, *leader) &&
             (members.IsVoter(id) || !members.info.at(id).promote);
    });
  };
  world_.RunFor(kSecond);
  if (!world_.RunUntil(serves, kPatienceUs))
    throw Stuck("the cluster does not recover after the faults have stopped:" + site_.ToString());
}

void Simulation::AwaitRest() {
  site_.SetWriting(false);
  std::string unfinished = "there is no leader";
  const auto rests = [&] {
    const Host* const leader = site_.Leader();
    if (leader == nullptr) return false;
    leader->cluster()->StopClients();
    unfinished = leader->cluster()->Unfinished();
    if (world_.backups->IsBehind(*leader->cluster())) unfinished = "the backup is behind";
    return unfinished.empty() && std::ranges::all_of(site_, [leader](const Host* host) {
             return bad_days::Site::HasCaughtUp(*host, *leader);
           });
  };
  if (!world_.RunUntil(rests, kPatienceUs))
    throw Stuck("the cluster does not come to rest: " + unfinished + ";" + site_.ToString());
}

void Simulation::CheckStates() {
  for (Host* host : site_) {
    if (!host->runs()) continue;
    host->Do([host] {
      host->cluster()->checker.CheckState(host->node);
      host->cluster()->checker.CompareHash(host->node);
    });
  }
}

// The power goes everywhere at once, which shows what is on the disks without what is in memory.
void Simulation::CheckDisks() {
  for (Host* host : site_) host->Crash(CrashKind::kPower, 0);
  for (Host* host : site_) {
    if (!world_.RunUntil([host] { return host->runs(); }, kPatienceUs))
      throw Stuck(host->name() + " does not start again");
    host->Do([host] { host->cluster()->checker.CheckLog(host->node); });
  }
}

}  // namespace raftkv::sim
