#include "sim/bad_days/story.h"

#include <fmt/core.h>

#include <algorithm>

#include "datadir/file_names.h"
#include "sim/judges/backup_judge.h"
#include "store/records/calendar_notes.h"

namespace raftkv::sim::bad_days {
namespace {

constexpr uint64_t kUnaidedPatienceUs = 60 * kSecond;
// This leaves time for a few elections.
constexpr uint64_t kWritePauseMaxUs = 10 * kSecond;

// Returns whether the host would find the calendar ahead after a crash.
bool IsCalendarAhead(Host* host) {
  if (!host->runs()) return false;
  const store::KvStore& state = host->node.store();
  const int64_t true_offset_ms =
      (static_cast<int64_t>(host->node.clock().micros) - host->clock_ahead_us) / 1000 -
      static_cast<int64_t>(state.applied().time_ms);
  const std::vector<store::AppliedNote> notes = store::NotesOf(state.calendar());
  uint64_t corrected_ms = UINT64_MAX;
  for (auto each = notes.rbegin(); each != notes.rend(); ++each) {
    if (each->note.offset_ms > true_offset_ms + 1000) {
      const SimEnv::Scope scope(host->node.env());
      const StatusOr<store::AppliedRecord> flushed = state.DurableApplied();
      return !flushed.ok() || flushed->time_ms <= corrected_ms;
    }
    corrected_ms = each->clock_ms;
  }
  return false;
}

}  // namespace

void Story::Found() {
  site_.SetWriting(true);
  if (rng_.Percent(20) && !world_->plan().has_sites) twin_.emplace(world_, 1).SetWriting(true);
  world_->Trace(fmt::format("members={} auto={} heal={} restore={} twin={}", site_.size(),
                            flags_.state == start::InitialState::kAuto, flags_.heals,
                            flags_.restore.if_empty, twin_.has_value()));
  for (Host* machine : site_.Draw(rng_.Percent(70) ? site_.size() / 2 : 0)) {
    const auto seconds = static_cast<int64_t>(rng_.Between(2, rng_.Percent(50) ? 20 : 7200));
    machine->clock_ahead_us = (rng_.Percent(50) ? seconds : -seconds) * 1'000'000;
    world_->Trace(fmt::format("the clock of {} is {} s ahead", machine->name(),
                              machine->clock_ahead_us / 1'000'000));
  }
  world_->crashes_left = rng_.Below(4);
  const bool is_disturbed = rng_.Percent(10);
  world_->RunFor(rng_.Below(kSecond));
  if (is_disturbed) site_.Draw(1).front()->Mount({});
  site_.SwitchOn();
  // The twin has the same cluster id, so its backup makes the slower of the two wait.
  const bool may_wait = twin_.has_value();
  is_backup_clear_ = is_alone_ && !is_disturbed && !may_wait;
  Settle(is_disturbed || may_wait ? Cure::kOperator : Cure::kUnaided);
  for (int i = 0; i < 30; ++i) site_.Put(site_[0]);
  world_->RunFor(2 * kSecond);
  for (const auto& machine : site_) old_copies_.push_back(machine->CopyVolume());
}

void Story::Play() {
  const uint64_t mishaps = world_->plan().of(Fault::kMishap);
  if (mishaps == 0) return;
  Found();
  bool is_whole = true;
  for (uint64_t i = 1; i <= mishaps; ++i) {
    world_->Count(Fault::kMishap);
    world_->crashes_left = rng_.Percent(60) ? rng_.Between(1, 4) : 0;
    const Cure cure = world_->plan().has_sites ? PlayWithSites(is_whole) : PlayMishap(is_whole);
    const bool was_whole = is_whole;
    is_whole = i == mishaps || rng_.Percent(55);
    if (is_whole) {
      Settle(was_whole ? cure : Cure::kOperator);
    } else {
      Pass(4);
    }
  }
  if (!twin_) return;
  for (Host* host : *twin_) host->SwitchOff();
}

void Story::RecoverFromLostMajority() {
  world_->Count(Fault::kLostMajority);
  world_->crashes_left = rng_.Below(3);
  Settle(LoseMajority(/*is_sound=*/true));
}

void Story::Settle(Cure cure) {
  if (!is_alone_) {
    faults_->Calm();
    site_.SwitchOn();
  }
  if (cure == Cure::kUnaided && is_alone_) {
    if (!site_.AwaitWhole(kUnaidedPatienceUs)) {
      throw Stuck("the cluster does not become whole without an operator:" + site_.ToString());
    }
    if (!old_copies_.empty()) world_->Count(Event::kRepairedUnaided);
  } else {
    site_.Repair();
  }
  StopCrashes();
  if (twin_) twin_->Repair();
  world_->Trace("the cluster is whole");
  if (world_->plan().has_sites) two_sites_.CheckOrSetUp();
}

void Story::Pass(uint64_t seconds_max) {
  if (world_->crashes_left > 0 && rng_.Percent(30))
    site_.Draw(1).front()->node.disk().KillAfter(rng_.Below(40));
  world_->RunFor(rng_.Below(seconds_max * kSecond));
}

void Story::StopCrashes() {
  world_->crashes_left = 0;
  for (const auto& machine : world_->hosts) machine->node.disk().KillAfter(UINT64_MAX);
}

// Returns whether the survivor has become a cluster of its own.
bool Story::Recover(Host* survivor) {
  if (!site_.CanSurvive(*survivor)) return false;
  survivor->RequestRecovery(/*keeps_revisions=*/rng_.Percent(30),
                            /*ignores_better_survivors=*/false);
  return world_->RunUntil(
      [survivor] {
        return !survivor->HasFile(datadir::kRequestFile) && !survivor->Record().has_go_on_alone() &&
               survivor->node.leads();
      },
      20 * kSecond);
}

// --- Mishaps --------------------------------------------------------------------------------------

Story::Cure Story::PlayMishap(bool is_whole) {
  if (is_whole && site_.size() > 1 && rng_.Percent(10)) return PutOldCopyBack();
  world_->is_calm = false;
  if (!is_alone_) Pass(8);
  if (rng_.Percent(flags_.restore.if_empty && is_backup_clear_ ? 70 : 15)) return LoseEverything();
  is_backup_clear_ = false;
  if (site_.size() == 1) return LoseVolumes(/*of_all=*/true);
  if (twin_ && rng_.Percent(40)) return SwapWithTwin();
  const uint64_t choice = rng_.Below(100);
  if (choice < 30) return LoseVolumes(rng_.Percent(40));
  if (choice < 55) return RecoverByMistake();
  return choice < 78 ? LoseMajority(is_whole && is_alone_) : DamageMembers(is_whole);
}

Story::Cure Story::PlayWithSites(bool is_whole) {
  const uint64_t choice = rng_.Below(100);
  if (!is_whole || choice < 30) {
    PlayMishap(is_whole);
    return Cure::kOperator;  // Those mishaps take every machine for a voter.
  }
  world_->is_calm = false;
  if (choice < 65) {
    two_sites_.FinishSwitch(two_sites_.BeginSwitch());
    return Cure::kUnaided;
  }
  is_backup_clear_ = false;
  const bool is_calm = world_->crashes_left == 0;
  two_sites_.LoseActiveSite();
  // With a wrong clock, the lost site's last writes may seem newer than the takeover.
  const bool have_right_clocks =
      std::ranges::all_of(site_, [](const Host* host) { return host->clock_ahead_us == 0; });
  return is_calm && have_right_clocks ? Cure::kUnaided : Cure::kOperator;
}

Story::Cure Story::LoseVolumes(bool of_all) {
  world_->Trace("MISHAP: machines boot without their volumes");
  world_->Count(Event::kMissingVolumes);
  const std::vector<Host*> struck =
      site_.Draw(of_all ? site_.size() : rng_.Between(1, site_.size()));
  const bool may_found = struck.size() == site_.size() &&
                         (flags_.restore.if_empty || world_->backups->LastShipped(0) == 0);
  std::vector<Volume> volumes;
  for (Host* machine : struck) volumes.push_back(machine->Mount({}));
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
  const bool is_curable = flags_.heals ? struck.size() <= site_.size() / 2 : lost == 0;
  return is_curable && !may_found ? Cure::kUnaided : Cure::kOperator;
}

Story::Cure Story::LoseEverything() {
  world_->Trace("MISHAP: all volumes are lost");
  world_->Count(Event::kTotalLoss);
  const std::vector<Host*> all = site_.Draw(site_.size());
  for (Host* machine : all) machine->SwitchOff();
  if (!world_->backups->HasEverySeriesHadCopy()) is_backup_clear_ = false;
  const uint64_t shipped = world_->backups->LastShipped(0);
  Host* const last = all.back();
  const bool has_data = last->truth() != nullptr && last->Record().has_name();
  for (Host* machine : all) {
    if (machine != last) machine->Mount({});
  }
  for (Host* machine : all) {
    if (machine != last || (is_backup_clear_ && all.size() > 1 && rng_.Percent(50)))
      machine->SwitchOn();
    Pass(5);
  }
  for (Host* machine : all) {
    if (machine == last || machine->truth() == nullptr || !has_data) continue;
    throw Violation(machine->name() + " has begun anew while " + last->name() + " had data");
  }
  const Volume old = last->Mount({});
  last->SwitchOn();
  if (!is_backup_clear_ || !flags_.restore.if_empty) {
    is_backup_clear_ = false;
    Pass(6);
    return Cure::kOperator;
  }
  Settle(Cure::kUnaided);
  if (shipped != 0 && !last->cluster()->checker.writes().contains(shipped)) {
    throw Violation(
        fmt::format("the restored cluster lacks write {}, which was backed up", shipped));
  }
  Pass(8);
  if (rng_.Percent(70)) return Cure::kUnaided;
  is_backup_clear_ = false;
  last->Mount(old);
  last->SwitchOn();
  return Cure::kOperator;
}

// A member that goes back in time forgets its promises, and nothing on its volume can tell it so. That
// is safe only while the others have all that it had, and hold no election. OldCopies plays the other cases.
Story::Cure Story::PutOldCopyBack() {
  world_->Trace("MISHAP: a machine gets an old copy of its volume");
  world_->Count(Event::kOldCopy);
  is_backup_clear_ = false;
  StopCrashes();
  const size_t position = rng_.Below(site_.size());
  const Volume& copy = old_copies_[position];
  const Volume replaced = site_[position]->Mount(copy);
  world_->RunFor(4 * kSecond);
  site_.SwitchOn();
  world_->RunFor(3 * kSecond);
  const bool is_behind = copy.truth.cluster == replaced.truth.cluster;
  return flags_.heals && is_behind ? Cure::kUnaided : Cure::kOperator;
}

Story::Cure Story::SwapWithTwin() {
  world_->Trace("MISHAP: a machine and its twin get each other's volumes");
  world_->Count(Event::kSwappedVolumes);
  const size_t position = rng_.Below(site_.size());
  Host* const own = site_[position];
  Host* const other = twin_.value()[position];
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
  world_->Trace("MISHAP: a machine is cut off, and taken for the only survivor");
  world_->Count(Event::kMistakenRecovery);
  const std::vector<Host*> all = site_.Draw(site_.size());
  all.front()->is_cut_off = true;
  Pass(3);
  Recover(all.front());
  Pass(rng_.Percent(50) ? 2 : 8);
  // Members that come back one by one must know from their disks that their cluster went on.
  const bool do_others_stop = rng_.Percent(60);
  for (size_t i = 1; do_others_stop && i < all.size(); ++i) all[i]->SwitchOff();
  world_->Trace("the partition ends");
  all.front()->is_cut_off = false;
  for (Host* machine : all) {
    machine->SwitchOn();
    Pass(2);
  }
  return Cure::kOperator;
}

// `is_sound` says that the cluster is whole, and that no other fault can hinder the recovery.
Story::Cure Story::LoseMajority(bool is_sound) {
  world_->Trace("MISHAP: all machines but one are lost for a while");
  world_->Count(Event::kLostMajority);
  std::vector<Host*> lost = site_.Draw(site_.size());
  Host* const survivor = lost.back();
  lost.pop_back();
  // Until new members have compared clocks, they can't tell whose is wrong, and keep their data.
  world_->RunFor(kSecond);
  // Then the others have writes that it lacks.
  survivor->is_cut_off = rng_.Percent(60);
  Pass(5);
  // While only two voters run, a wrong clock may set the calendar. Writes then seem newer than the
  // recovery, and in doubt a member keeps them.
  const bool is_in_doubt =
      is_sound &&
      std::ranges::any_of(site_, [](const Host* host) { return host->clock_ahead_us > 0; }) &&
      std::ranges::any_of(lost, IsCalendarAhead);
  bool is_curable = !is_in_doubt;
  for (Host* machine : lost) machine->SwitchOff();
  survivor->is_cut_off = false;
  // After a hasty recovery, a member without its log can't tell whether it was lost by then.
  const bool is_hasty = rng_.Percent(60);
  world_->RunFor(rng_.Between(kSecond, 4 * kSecond) + (is_hasty ? 0 : 10 * kSecond));
  if (!Recover(survivor) && is_sound)
    throw Stuck("the survivor does not begin to lead:" + site_.ToString());
  // If the others could not reach it now, they would rightly go on by themselves.
  survivor->node.disk().KillAfter(UINT64_MAX);
  if (rng_.Percent(20)) {
    // The survivor is lost too, just when another member has heard of the recovery.
    lost.front()->SwitchOn();
    world_->RunUntil([&] { return lost.front()->Record().has_removal(); }, kSecond);
    survivor->Mount({});
    for (size_t i = 1; i < lost.size(); ++i) lost[i]->Mount({});
    site_.SwitchOn();
    return Cure::kOperator;
  }
  for (Host* machine : lost) {
    const uint64_t fate = rng_.Below(6);
    if (fate == 0) machine->Mount({});
    if (fate == 1) machine->BreakDatabase();
    if ((fate == 1 && is_hasty) || (fate <= 1 && !flags_.heals)) is_curable = false;
    machine->SwitchOn();
    if (rng_.Percent(50)) world_->RunFor(rng_.Below(4 * kSecond));
  }
  return is_curable ? Cure::kUnaided : Cure::kOperator;
}

Story::Cure Story::DamageMembers(bool is_whole) {
  world_->Trace("MISHAP: tables are damaged");
  world_->Count(Event::kDamage);
  const bool is_calm = is_alone_ && is_whole && world_->crashes_left == 0;
  const bool strikes_all = rng_.Percent(15);
  const std::vector<Host*> struck = site_.Draw(strikes_all        ? site_.size()
                                               : rng_.Percent(75) ? site_.size() - 1
                                                                  : 1);
  bool is_noticed = true;  // the bit may lie where no list reads
  for (Host* machine : struck) {
    machine->ends_by_damage = 0;
    machine->DamageTable();
    is_noticed = is_noticed && machine->runs() && machine->node.store().damaged_reads() > 0;
    if (rng_.Percent(20)) Pass(2);
  }
  const auto is_replaced = [&] { return std::ranges::any_of(struck, &Host::IsRemoved); };
  if (rng_.Percent(25) && world_->RunUntil(is_replaced, 2 * kSecond)) {
    LoseVolumes(/*of_all=*/true);
    return Cure::kOperator;
  }
  if (strikes_all || !flags_.heals || !is_noticed || (!is_calm && rng_.Percent(50)))
    return Cure::kOperator;
  world_->RunFor(kWritePauseMaxUs + kSecond);
  // Damage in the wrong place ends a member, and then it can't wait for its turn.
  const auto ended = std::ranges::count_if(
      struck, [](const Host* machine) { return machine->ends_by_damage > 0; });
  if (struck.size() > 1 && ended > 0) return Cure::kOperator;
  const bool takes_writes = site_.acknowledged_at() + kWritePauseMaxUs > world_->now();
  if (is_calm && !takes_writes) throw Stuck("the cluster takes no writes while members are healed");
  return Cure::kUnaided;
}

}  // namespace raftkv::sim::bad_days
