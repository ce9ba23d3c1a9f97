#include "sim/bad_days/site.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

namespace raftkv::sim::bad_days {
namespace {

constexpr int kRepairStepsMax = 20;
// This is longer than the pause after a refused call.
constexpr uint64_t kRepairPatienceUs = 8 * kSecond;

bool Follows(const Machine& machine, const Machine& leader) {
  return machine.runs() && machine.history().id == leader.history().id &&
         machine.node().core().leader() == leader.node().id() &&
         leader.node().core().membership().Contains(machine.node().id());
}

}  // namespace

Site::Site(Day* day, int number, const Setup& setup)
    : day_(day), number_(number), state_(setup.state), restores_(setup.restores) {
  std::vector<start::ClusterMember> members;
  for (size_t i = 1; i <= setup.members; ++i) {
    members.push_back(
        {NodeId(i), fmt::format("n{}", i), {fmt::format("http://n{}.site{}:2380", i, number)}});
  }
  for (const start::ClusterMember& member : members) {
    start::Flags flags{member.name,       SimNode::kDirectory, member.peer_urls,
                       SimNode::kCluster, member.id,           members,
                       setup.state,       setup.heals};
    flags.restore = {.if_empty = setup.restores, .backup_lag_ms = 2000};
    machines_.push_back(std::make_unique<Machine>(day, number, flags, setup.node));
  }
  SwitchOn();
  KeepWriting();
}

void Site::KeepWriting() {
  Draw(1).front()->Put();
  day_->At(day_->rng.Below(600 * kMillisecond), [this] { KeepWriting(); });
}

std::vector<Machine*> Site::Draw(size_t count) const {
  std::vector<Machine*> drawn;
  for (const auto& machine : machines_) {
    drawn.push_back(machine.get());
    std::swap(drawn.back(), drawn[day_->rng.Below(drawn.size())]);
  }
  drawn.resize(count);
  return drawn;
}

void Site::SwitchOn() const {
  for (const auto& machine : machines_) machine->SwitchOn();
}

bool Site::AwaitWhole(uint64_t patience_us) const {
  const WriteNumber before = day_->judge.BeginWrite();
  const auto is_whole = [&] {
    std::set<NodeId> ids;
    for (const auto& machine : machines_) {
      if (!machine->runs() || machine->truth()->is_damaged) return false;
      ids.insert(machine->node().id());
    }
    const WriteNumber last = machines_.front()->LastApplied();
    return last > before && std::ranges::all_of(machines_, [&](const auto& machine) {
             const Membership& members = machine->node().core().membership();
             return members.voters == ids && !members.IsJoint() && machine->LastApplied() == last;
           });
  };
  if (!day_->RunUntil(is_whole, patience_us)) return false;
  for (const auto& machine : machines_) machine->CheckKeys();
  return true;
}

bool Site::CanSurvive(const Machine& machine) const {
  const Truth* const data = machine.truth();
  return data != nullptr && data->site == number_ && !data->is_damaged && !data->held.empty() &&
         data->newest != 0 && !machine.IsRemoved();
}

// Returns the leader of the history `kept`, if one of its members is intact.
Machine* Site::ChooseLeader(HistoryId kept) const {
  for (const auto& leader : machines_) {
    if (!leader->leads() || leader->history().id != kept) continue;
    for (const auto& machine : machines_) {
      if (CanSurvive(*machine) && Follows(*machine, *leader)) return leader.get();
    }
  }
  return nullptr;
}

void Site::HealOne(Machine* leader) const {
  const std::vector<Machine*> all = Draw(machines_.size());
  for (Machine* machine : all) {
    if (leader->truth()->is_damaged && CanSurvive(*machine) && Follows(*machine, *leader)) {
      return leader->TransferLeadership(machine->node().id());
    }
  }
  for (Machine* machine : all) {
    if (!Follows(*machine, *leader)) return leader->MemberHeal(machine);
  }
  for (Machine* machine : all) {
    if (machine->truth()->is_damaged) return leader->MemberHeal(machine);
  }
}

// A real operator would choose a backup, which is not simulated.
void Site::FoundAgain() const {
  day_->Trace("no intact data is left, so the operator begins empty");
  for (const auto& machine : machines_) {
    machine->Mount({});
    machine->flags.state = start::InitialState::kNew;
    machine->flags.restore.if_empty = false;
  }
  SwitchOn();
}

void Site::Repair() {
  HistoryId kept;
  for (int step = 0; !AwaitWhole(kRepairPatienceUs); ++step) {
    if (step == kRepairStepsMax)
      throw Stuck("the operator's commands don't make the cluster whole");
    if (ChooseLeader(kept) == nullptr) {
      std::vector<Machine*> survivors = Draw(machines_.size());
      std::erase_if(survivors, [this](const Machine* machine) { return !CanSurvive(*machine); });
      if (survivors.empty()) {
        FoundAgain();
        continue;
      }
      Machine* const chosen = survivors.front();
      if (!chosen->runs() || ChooseLeader(chosen->history().id) == nullptr) {
        // A recovered cluster that still answers would make `recover` refuse.
        for (const auto& machine : machines_) {
          if (machine->leads() && machine->truth()->is_damaged) machine->SwitchOff();
        }
        chosen->RequestRecovery({.ignores_better_survivors = true});
        day_->RunFor(kRepairPatienceUs);
        SwitchOn();
      }
      if (chosen->runs()) kept = chosen->history().id;
    }
    if (Machine* const leader = ChooseLeader(kept)) HealOne(leader);
  }
  for (const auto& machine : machines_) {
    machine->flags.state = state_;
    machine->flags.restore.if_empty = restores_;
  }
}

}  // namespace raftkv::sim::bad_days
