#include "sim/bad_days/site.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "server/replica/member_rules.h"
#include "sim/bad_days/operator.h"
#include "sim/judges/backup_judge.h"
#include "sim/judges/loss_judge.h"

namespace raftkv::sim::bad_days {
namespace {

// This is longer than the pause after a refused call.
constexpr uint64_t kRepairPatienceUs = 8 * kSecond;
constexpr uint64_t kRepairMaxUs = 30 * kRepairPatienceUs;

bool Follows(const Host& host, const Host& leader) {
  return host.cluster() == leader.cluster() && host.node.core().leader() == leader.node.id() &&
         leader.node.core().membership().Contains(host.node.id());
}

bool NeedsHealing(const Host& host) {
  return host.truth()->is_rotten || (host.runs() && host.node.store().raised_alarms().self_corrupt);
}

}  // namespace

void Site::SetWriting(bool is_writing) {
  if (!std::exchange(is_writing_, is_writing)) KeepWriting();
}

void Site::KeepWriting() {
  if (!is_writing_) return;
  Put(Any(&world_->rng));
  world_->At(world_->rng.Below(600 * kMillisecond), [this] { KeepWriting(); });
}

void Site::Put(Host* host) {
  if (!host->runs() || host->node.core().leader().none()) return;
  Cluster* const cluster = host->cluster();
  etcdserverpb::PutRequest put;
  put.set_key(fmt::format("d{:08}", world_->NewId()));
  // Such values give a table several blocks, so that damage spares most of it.
  put.set_value(cluster->requests.NewNoise(800));
  cluster->requests.Call(host, kPutCall, put, [=, this](const Answer& answer) {
    if (!answer.status.ok()) return;
    world_->Trace(fmt::format("{} acknowledges write {}", host->name(), answer.request));
    cluster->checker.OnFinished(
        {.key = put.key(), .value = put.value(), .revision = answer.revision});
    acknowledged_at_ = world_->now();
    if (host->cluster() == cluster) world_->losses->OnAcknowledged(*host, answer.request);
  });
}

std::vector<Host*> Site::Draw(size_t count) const {
  std::vector<Host*> drawn;
  for (Host* host : *this) {
    drawn.push_back(host);
    std::swap(drawn.back(), drawn[world_->rng.Below(drawn.size())]);
  }
  drawn.resize(count);
  return drawn;
}

void Site::SwitchOn() const {
  for (Host* host : *this) host->SwitchOn();
}

bool Site::HasCaughtUp(const Host& host, const Host& leader) {
  return Follows(host, leader) && host.node.core().applied() == leader.node.core().last_index() &&
         host.node.core().applied() >= leader.cluster()->checker.committed() &&
         !host.node.core().acknowledged().lost();
}

bool Site::AwaitWhole(uint64_t patience_us) const {
  const auto is_whole = [this, before = world_->NewId()] {
    const Host* const leader = Leader();
    if (leader == nullptr ||
        leader->cluster()->checker.LastWrite(leader->node.core().applied()) < before)
      return false;
    const Membership& members = leader->node.core().membership();
    const auto has_its_role = [&members](NodeId id) {
      return members.IsVoter(id) || members.IsStandby(id);
    };
    return !members.IsJoint() && members.All().size() == size() &&
           std::ranges::all_of(members.All(), has_its_role) && members.IsVoter(leader->node.id()) &&
           std::ranges::all_of(*this, [leader](const Host* host) {
             return HasCaughtUp(*host, *leader) && !NeedsHealing(*host);
           });
  };
  if (!world_->RunUntil(is_whole, patience_us)) return false;
  for (Host* host : *this) host->Do([host] { host->cluster()->checker.CheckState(host->node); });
  return true;
}

std::string Site::ToString() const {
  std::string text;
  for (const Host* host : *this) {
    text += " " + host->name() + (host->runs() ? "" : " down;");
    if (!host->runs()) continue;
    const raft::Core& core = host->node.core();
    text +=
        fmt::format(" {} term {} last {} commit {} applied {}{};", raft::RoleName(core.role()),
                    core.term().value(), core.last_index().value(), core.commit().value(),
                    core.applied().value(), core.acknowledged().lost() ? " lacking entries" : "");
  }
  return text;
}

// --- The operator ---------------------------------------------------------------------------------

bool Site::CanSurvive(const Host& host) const {
  const Truth* const data = host.truth();
  if (data == nullptr || data->cluster == nullptr || data->site != number_ || data->is_rotten)
    return false;
  if (host.runs()) return !host.node.core().last_index().none() && !NeedsHealing(host);
  return !data->has_lost_tail && !data->log.last().none() && !host.IsRemoved();
}

// Returns the leader of the history `kept`, if one of its members is intact and can catch up.
Host* Site::ChooseLeader(const Cluster* kept) const {
  Host* const leader = kept != nullptr ? kept->hosts.Leader() : nullptr;
  const auto is_intact = [&](const Host* host) {
    if (!CanSurvive(*host) || !Follows(*host, *leader)) return false;
    // A damaged leader can't send a snapshot, or hand over to a standby.
    const raft::Core& leading = leader->node.core();
    return !NeedsHealing(*leader) || (host->node.core().commit() + 1 >= leading.first_index() &&
                                      !leading.membership().IsStandby(host->node.id()));
  };
  return leader != nullptr && std::ranges::any_of(*this, is_intact) ? leader : nullptr;
}

void Site::HealOne(Host* leader) {
  std::vector<Host*> all = Draw(size());
  for (Host* host : all) {
    if (!Follows(*host, *leader) || !CanSurvive(*host)) continue;
    const NodeId id = host->node.id();
    const Membership& members = leader->node.core().membership();
    if (members.IsLearner(id) && !members.info.at(id).promote && !members.IsStandby(id)) {
      const auto promote = [id](const server::ClusterView& view) {
        return server::PromoteMember(view, id);
      };
      return leader->Do([&] { leader->node.ChangeMembers(promote, [](const auto&) {}); });
    }
    if (NeedsHealing(*leader) && members.IsVoter(id)) return leader->TransferLeadership(id);
  }
  // Damaged members may be needed for the quorum until the missing ones are back.
  auto chosen =
      std::ranges::find_if(all, [leader](const Host* host) { return !Follows(*host, *leader); });
  if (chosen == all.end())
    chosen = std::ranges::find_if(all, [](const Host* host) { return NeedsHealing(*host); });
  if (chosen == all.end() || world_->now() < left_alone_until_[*chosen]) return;
  left_alone_until_[*chosen] = world_->now() + kRepairPatienceUs;
  // The manual advises --heal if a damaged node keeps aborting before it hears of `member heal`.
  const Truth* const data = (*chosen)->truth();
  if (data != nullptr && data->aborts_after_member_heal > 1) (*chosen)->flags.heals = true;
  leader->MemberHeal(*chosen);
}

void Site::FoundAgain() const {
  world_->Trace("no intact data is left, so the operator begins empty");
  world_->losses->GiveUpAllSoFar(number_);
  start::RecoverRequest request;
  request.set_kind(start::RecoverRequest::BEGIN_EMPTY);
  for (Host* host : *this) {
    host->Mount({});
    host->may_begin_empty = true;
    request.set_id(world_->NewId());
    host->LeaveRequest(request);
  }
  SwitchOn();
}

// The judges can't follow a cluster that goes on with damaged data, or with the data of another cluster.
bool Site::IsFit(const start::Choice& choice) const {
  const bool has_twin = world_->hosts.size() > size();
  if (choice.name().starts_with("restore") && has_twin) return false;
  if (choice.name() == "begin-empty" && !has_twin && world_->rng.Percent(70)) return false;
  return std::ranges::all_of(*this, [&](const Host* host) {
    const Truth* const data = host->truth();
    if (!std::ranges::contains(choice.kept(), host->flags.name)) return true;
    return data != nullptr && data->site == number_ &&
           (choice.kept().size() > 1 || CanSurvive(*host));
  });
}

bool Site::RepairByRecover() {
  constexpr int kRoundsMax = 12;
  for (int round = 0; round < kRoundsMax; ++round) {
    if (AwaitWhole(round == 0 ? kRepairPatienceUs : 4 * kSecond)) return true;
    // A node that refuses to start can't be asked.
    std::vector<Host*> machines = Draw(size());
    std::erase_if(machines, [](const Host* host) {
      return !host->runs() && host->truth() != nullptr && host->truth()->is_rotten;
    });
    if (machines.empty()) return false;
    Operator person(world_, this, machines.front());
    if (const auto choice = person.Choose(std::bind_front(&Site::IsFit, this)))
      person.CarryOut(*choice);
  }
  return AwaitWhole(kRepairPatienceUs);
}

const Cluster* Site::ChooseHistory(bool prefers_working) {
  std::vector<Host*> survivors = Draw(size());
  std::erase_if(survivors, [this](const Host* host) { return !CanSurvive(*host); });
  if (survivors.empty()) {
    FoundAgain();
    return nullptr;
  }
  for (const Host* host : survivors) {
    if (prefers_working && ChooseLeader(host->cluster()) != nullptr) return host->cluster();
  }
  Host* const chosen = survivors.front();
  if (ChooseLeader(chosen->cluster()) == nullptr) {
    // A recovered cluster that still answers would make `recover` refuse.
    for (Host* host : *this) {
      if (host->runs() && NeedsHealing(*host)) host->SwitchOff();
    }
    chosen->RequestRecovery(/*keeps_revisions=*/false, /*ignores_better_survivors=*/true);
    world_->RunFor(kRepairPatienceUs);
    SwitchOn();
  }
  return chosen->cluster();
}

bool Site::MustRecoverHelp() const {
  const auto is_own_and_intact = [this](const Host* host) {
    return host->truth() == nullptr ||
           (host->truth()->site == number_ && !host->truth()->is_rotten);
  };
  return world_->plan().HasOnly(Fault::kMishap) && world_->hosts.size() == size() &&
         std::ranges::all_of(*this, is_own_and_intact) &&
         std::ranges::any_of(*this, [this](const Host* host) { return CanSurvive(*host); });
}

void Site::Repair() {
  if (world_->plan().of(Fault::kMishap) > 0) {
    // Damage may come to light only at the end of the first try.
    if (RepairByRecover() || (MustRecoverHelp() && RepairByRecover())) {
      for (Host* host : *this) host->may_begin_empty = false;
      return;
    }
    if (MustRecoverHelp()) throw Stuck("recover does not make the cluster whole:" + ToString());
    world_->Count(Event::kRepairedByHand);
  }
  const uint64_t deadline = world_->now() + kRepairMaxUs;
  const Cluster* kept =
      world_->plan().of(Fault::kMishap) == 0 && Leader() != nullptr ? Leader()->cluster() : nullptr;
  int choices = 0;
  while (true) {
    const bool had_leader = ChooseLeader(kept) != nullptr;
    if (AwaitWhole(had_leader ? 2 * kSecond : kRepairPatienceUs)) break;
    if (world_->now() > deadline)
      throw Stuck("the operator's commands don't make the cluster whole:" + ToString());
    for (Host* host : *this) {
      if (!had_leader && host->IsBehindBackup() && world_->rng.Percent(30))
        host->ChooseRollback(start::RecoverRequest::KEEP_DATA);
    }
    // `recover` refuses while a recovered cluster works, so after two tries the operator keeps that one.
    if (!had_leader && ChooseLeader(kept) == nullptr) kept = ChooseHistory(++choices > 2);
    if (Host* const leader = ChooseLeader(kept)) HealOne(leader);
  }
  for (Host* host : *this) {
    host->flags.heals = world_->plan().start.heals;
    host->may_begin_empty = false;
  }
}

}  // namespace raftkv::sim::bad_days
