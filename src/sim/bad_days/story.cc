#include "sim/bad_days/story.h"

#include <fmt/core.h>

#include <algorithm>

#include "backup/catalog.h"
#include "datadir/markers.h"

namespace raftkv::sim::bad_days {
namespace {

constexpr int kMishaps = 3;
constexpr uint64_t kUnaidedPatienceUs = 60 * kSecond;
// This leaves time for a few elections.
constexpr uint64_t kWritePauseMaxUs = 10 * kSecond;

Setup DrawSetup(Rng* rng) {
  SeedRocksDb(static_cast<uint32_t>(rng->Next()));
  Setup setup;
  const uint64_t size = rng->Below(10);
  setup.members = size == 0 ? 1 : size == 1 ? 5 : 3;
  if (rng->Percent(40)) setup.state = start::InitialState::kAuto;
  setup.heals = rng->Percent(75);
  setup.restores = rng->Percent(35);
  NodeOptions& node = setup.node;
  node.engine.kv_memtable_bytes = node.engine.log_memtable_bytes = 1 << 20;
  node.raft.defer_commit = node.raft.store_idle_commit = true;
  node.raft.cache_bytes_max = 4000;  // the checks after each input go through the cache
  node.request_timeout_us = 1500 * kMillisecond;
  node.log_tail_entries = rng->Percent(50) ? 5 : 100;
  return setup;
}

}  // namespace

Story::Story(const Plan& plan, bool trace)
    : day_(plan.seed, trace), rng_(day_.rng), setup_(DrawSetup(&rng_)), site_(&day_, 0, setup_) {
  day_.has_restores = setup_.restores;
  if (rng_.Percent(20)) twin_.emplace(&day_, 1, setup_);
  day_.Trace(fmt::format("members={} auto={} heal={} restore={} twin={}", setup_.members,
                         setup_.state == start::InitialState::kAuto, setup_.heals, setup_.restores,
                         twin_.has_value()));
  for (Machine* machine : site_.Draw(rng_.Percent(70) ? setup_.members / 2 : 0)) {
    const auto seconds = static_cast<int64_t>(rng_.Between(2, rng_.Percent(50) ? 20 : 7200));
    machine->clock_ahead_us = (rng_.Percent(50) ? seconds : -seconds) * 1'000'000;
    day_.Trace(fmt::format("the clock of {} is {} s ahead", machine->name(),
                           machine->clock_ahead_us / 1'000'000));
  }
}

RunSummary Story::summary() const {
  RunSummary summary = day_.summary;
  for (const auto& [url, machine] : day_.machines) {
    summary.disk_operations += machine->node().disk().trace().operations;
    summary.hash = Mix(summary.hash, machine->node().disk().trace().hash);
  }
  return summary;
}

RunSummary Story::Run() {
  day_.crashes_left = rng_.Below(4);
  const bool is_disturbed = rng_.Percent(10);
  day_.RunFor(rng_.Below(kSecond));
  if (is_disturbed) site_.Draw(1).front()->Mount({});
  site_.SwitchOn();
  // `auto` can't tell the twin's backup from its own, and waits if the twin was quicker.
  const bool may_wait = twin_ && (setup_.state == start::InitialState::kAuto || setup_.restores);
  is_backup_clear_ = !is_disturbed && !may_wait;
  Settle(is_disturbed || may_wait ? Cure::kOperator : Cure::kUnaided);
  for (int i = 0; i < 30; ++i) site_[0]->Put();
  day_.RunFor(2 * kSecond);
  for (const auto& machine : site_) old_copies_.push_back(machine->CopyVolume());

  bool is_whole = true;
  for (int i = 1; i <= kMishaps; ++i) {
    day_.crashes_left = rng_.Percent(60) ? rng_.Between(1, 4) : 0;
    const Cure cure = PlayMishap(is_whole);
    const bool was_whole = is_whole;
    is_whole = i == kMishaps || rng_.Percent(55);
    if (is_whole) {
      Settle(was_whole ? cure : Cure::kOperator);
    } else {
      Pass(4);
    }
  }
  return summary();
}

void Story::Settle(Cure cure) {
  if (cure == Cure::kUnaided) {
    if (!site_.AwaitWhole(kUnaidedPatienceUs)) {
      throw Stuck("the cluster does not become whole without an operator");
    }
    if (!old_copies_.empty()) day_.Count(Event::kRepairedUnaided);
  } else {
    site_.Repair();
  }
  StopCrashes();
  if (twin_) twin_->Repair();
  day_.Trace("the cluster is whole");
}

void Story::Pass(uint64_t seconds_max) {
  if (day_.crashes_left > 0 && rng_.Percent(30)) site_.Draw(1).front()->CrashAfter(rng_.Below(40));
  day_.RunFor(rng_.Below(seconds_max * kSecond));
}

void Story::StopCrashes() {
  day_.crashes_left = 0;
  for (const auto& [url, machine] : day_.machines) machine->CrashAfter(UINT64_MAX);
}

// Returns whether the survivor has become a cluster of its own.
bool Story::Recover(Machine* survivor) {
  if (!site_.CanSurvive(*survivor)) return false;
  survivor->RequestRecovery({.keeps_revisions = rng_.Percent(30)});
  return day_.RunUntil(
      [survivor] { return !survivor->HasFile(datadir::kRecoverRequestFile) && survivor->leads(); },
      20 * kSecond);
}

// --- Mishaps --------------------------------------------------------------------------------------

Story::Cure Story::PlayMishap(bool is_whole) {
  if (setup_.restores && rng_.Percent(is_backup_clear_ ? 70 : 20)) return LoseEverything();
  is_backup_clear_ = false;
  if (setup_.members == 1) return LoseVolumes(/*of_all=*/true);
  if (twin_ && rng_.Percent(40)) return SwapWithTwin();
  if (is_whole && rng_.Percent(12)) return PutOldCopyBack();
  const uint64_t choice = rng_.Below(100);
  if (choice < 30) return LoseVolumes(rng_.Percent(40));
  if (choice < 55) return RecoverByMistake();
  return choice < 78 ? LoseMajority() : DamageMembers(is_whole);
}

Story::Cure Story::LoseVolumes(bool of_all) {
  day_.Trace("MISHAP: machines boot without their volumes");
  day_.Count(Event::kMissingVolumes);
  const std::vector<Machine*> struck =
      site_.Draw(of_all ? setup_.members : rng_.Between(1, setup_.members));
  const bool may_found =
      struck.size() == setup_.members &&
      (setup_.state == start::InitialState::kNew || setup_.restores || !day_.judge.HasBackup(0));
  std::vector<Volume> volumes;
  for (Machine* machine : struck) volumes.push_back(machine->Mount({}));
  site_.SwitchOn();
  Pass(14);
  const size_t returning = rng_.Percent(30) ? struck.size() : rng_.Below(struck.size() + 1);
  size_t lost = struck.size() - returning;
  for (size_t i = 0; i < returning; ++i) {
    struck[i]->Mount(volumes[i]);
    if (rng_.Percent(25)) {
      struck[i]->BreakDatabase();
      ++lost;
    }
    struck[i]->SwitchOn();
    Pass(3);
  }
  // If a volume comes back after its member was healed, the healed member's volume is lost.
  const bool is_curable = setup_.heals ? struck.size() <= setup_.members / 2 : lost == 0;
  return is_curable && !may_found ? Cure::kUnaided : Cure::kOperator;
}

Story::Cure Story::LoseEverything() {
  day_.Trace("MISHAP: all volumes are lost, and the members restore their backup");
  day_.Count(Event::kTotalLoss);
  const std::vector<Machine*> all = site_.Draw(setup_.members);
  for (Machine* machine : all) machine->SwitchOff();
  const auto series = backup::ReadOtherOutlines(&day_.place, /*own=*/"");
  if (!std::ranges::all_of(*series, &backup::Series::HasOrHadCopy)) is_backup_clear_ = false;
  const WriteNumber shipped = day_.judge.LastShipped(0);
  Machine* const last = all.back();
  const bool has_data = last->truth() != nullptr && last->HasFile(datadir::kMemberMarker);
  for (Machine* machine : all) {
    if (machine != last) machine->Mount({});
  }
  for (Machine* machine : all) {
    if (machine != last || (is_backup_clear_ && all.size() > 1 && rng_.Percent(50)))
      machine->SwitchOn();
    Pass(5);
  }
  for (Machine* machine : all) {
    if (machine == last || machine->truth() == nullptr || !has_data) continue;
    throw Violation(machine->name() + " has begun anew while " + last->name() + " had data");
  }
  const Volume old = last->Mount({});
  last->SwitchOn();
  if (!is_backup_clear_) {
    Pass(6);
    return Cure::kOperator;
  }
  Settle(Cure::kUnaided);
  if (!day_.judge.LeadsTo(shipped, last->LastApplied())) {
    throw Violation(
        fmt::format("the restored cluster lacks write {}, which was backed up", shipped));
  }
  Pass(4);
  if (rng_.Percent(70)) return Cure::kUnaided;
  is_backup_clear_ = false;
  last->Mount(old);
  last->SwitchOn();
  return Cure::kOperator;
}

// A member that goes back in time forgets its promises, and nothing on its volume can tell it so. That
// is safe only while the others have all that it had, and hold no election.
Story::Cure Story::PutOldCopyBack() {
  day_.Trace("MISHAP: a machine gets an old copy of its volume");
  day_.Count(Event::kOldCopy);
  StopCrashes();
  const size_t position = rng_.Below(setup_.members);
  const Volume& copy = old_copies_[position];
  const Volume replaced = site_[position]->Mount(copy);
  day_.RunFor(4 * kSecond);
  site_.SwitchOn();
  day_.RunFor(3 * kSecond);
  const bool is_behind = day_.judge.LeadsTo(copy.truth.newest, replaced.truth.newest);
  return setup_.heals && is_behind ? Cure::kUnaided : Cure::kOperator;
}

Story::Cure Story::SwapWithTwin() {
  day_.Trace("MISHAP: a machine and its twin get each other's volumes");
  day_.Count(Event::kSwappedVolumes);
  const size_t position = rng_.Below(setup_.members);
  Machine* const own = site_[position];
  Machine* const other = twin_.value()[position];
  const auto swap = [&] {
    own->Mount(other->Mount(own->Mount({})));
    own->SwitchOn();
    other->SwitchOn();
  };
  swap();
  Pass(8);
  if (rng_.Percent(40)) {
    swap();
    return Cure::kUnaided;
  }
  if (rng_.Percent(50)) own->DamageTable();
  return Cure::kOperator;
}

Story::Cure Story::RecoverByMistake() {
  day_.Trace("MISHAP: a machine is cut off, and taken for the only survivor");
  day_.Count(Event::kMistakenRecovery);
  const std::vector<Machine*> all = site_.Draw(setup_.members);
  all.front()->is_cut_off = true;
  Pass(3);
  Recover(all.front());
  Pass(rng_.Percent(50) ? 2 : 8);
  // Members that come back one by one must know from their disks that their cluster went on.
  const bool do_others_stop = rng_.Percent(60);
  for (size_t i = 1; do_others_stop && i < all.size(); ++i) all[i]->SwitchOff();
  day_.Trace("the partition ends");
  all.front()->is_cut_off = false;
  for (Machine* machine : all) {
    machine->SwitchOn();
    Pass(2);
  }
  return Cure::kOperator;
}

Story::Cure Story::LoseMajority() {
  day_.Trace("MISHAP: all machines but one are lost for a while");
  day_.Count(Event::kLostMajority);
  std::vector<Machine*> lost = site_.Draw(setup_.members);
  Machine* const survivor = lost.back();
  lost.pop_back();
  // Until new members have compared clocks, they can't tell whose is wrong, and keep their data.
  day_.RunFor(kSecond);
  // Then the others have writes that it lacks.
  survivor->is_cut_off = rng_.Percent(60);
  Pass(5);
  for (Machine* machine : lost) machine->SwitchOff();
  survivor->is_cut_off = false;
  day_.RunFor(rng_.Between(kSecond, 4 * kSecond));
  Recover(survivor);
  // If the others could not reach it now, they would rightly go on by themselves.
  survivor->CrashAfter(UINT64_MAX);
  if (rng_.Percent(20)) {
    // The survivor is lost too, just when another member has heard of the recovery.
    lost.front()->SwitchOn();
    day_.RunUntil([&] { return lost.front()->HasFile(datadir::kRemovedMarker); }, kSecond);
    survivor->Mount({});
    for (size_t i = 1; i < lost.size(); ++i) lost[i]->Mount({});
    site_.SwitchOn();
    return Cure::kOperator;
  }
  for (Machine* machine : lost) {
    const uint64_t fate = rng_.Below(6);
    if (fate == 0) machine->Mount({});
    if (fate == 1) machine->BreakDatabase();
    machine->SwitchOn();
    if (rng_.Percent(50)) day_.RunFor(rng_.Below(4 * kSecond));
  }
  return setup_.heals ? Cure::kUnaided : Cure::kOperator;
}

Story::Cure Story::DamageMembers(bool is_whole) {
  day_.Trace("MISHAP: tables are damaged");
  day_.Count(Event::kDamage);
  const bool is_calm = is_whole && day_.crashes_left == 0;
  const std::vector<Machine*> struck = site_.Draw(rng_.Percent(75) ? setup_.members - 1 : 1);
  bool is_noticed = true;  // the bit may lie where no list reads
  for (Machine* machine : struck) {
    machine->ends_by_damage = 0;
    machine->DamageTable();
    is_noticed = is_noticed && machine->runs() && machine->node().store().damaged_reads() > 0;
    if (rng_.Percent(20)) Pass(2);
  }
  const auto is_replaced = [&] { return std::ranges::any_of(struck, &Machine::IsRemoved); };
  if (rng_.Percent(25) && day_.RunUntil(is_replaced, 2 * kSecond)) {
    LoseVolumes(/*of_all=*/true);
    return Cure::kOperator;
  }
  if (!setup_.heals || !is_noticed || (!is_calm && rng_.Percent(50))) return Cure::kOperator;
  day_.RunFor(kWritePauseMaxUs + kSecond);
  // Damage in the wrong place ends a member, and then it can't wait for its turn.
  const auto ended = std::ranges::count_if(
      struck, [](const Machine* machine) { return machine->ends_by_damage > 0; });
  if (struck.size() > 1 && ended > 0) return Cure::kOperator;
  const bool takes_writes = std::ranges::any_of(site_, [this](const auto& machine) {
    return machine->acknowledged_at + kWritePauseMaxUs > day_.now();
  });
  if (is_calm && !takes_writes) throw Stuck("the cluster takes no writes while members are healed");
  return Cure::kUnaided;
}

}  // namespace raftkv::sim::bad_days
