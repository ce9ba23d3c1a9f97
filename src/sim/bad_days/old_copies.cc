#include "sim/bad_days/old_copies.h"
#include <fmt/core.h>
#include <algorithm>
#include "sim/bad_days/operator.h"
#include "sim/judges/backup_judge.h"

namespace raftkv::sim::bad_days {
namespace {

bool IsWith(const Host& host, const Host& leader) {
  return host.runs() && host.history_id() == leader.history_id() &&
         host.node.core().leader() == leader.node.id() &&
         leader.node.core().membership().Contains(host.node.id());
}

}  // namespace

void OldCopies::Play() {
  SetClocks();
  RequireWhole();
  Rest();
  for (int round = 0; round < 2 && is_backup_clear_; ++round) {
    world_->Count(Fault::kMishap);
    Work();
    const uint64_t choice = rng_.Below(100);
    if (choice < (site_.size() == 1 ? 40 : 10) && !clones_) {
      Clone();
    } else if (choice < 70 || !restores_) {
      RollBack();
    } else {
      choice < 85 ? MountLate() : RestoreFromHalfCopy();
    }
    const ForkJudge::Keys keys = Rest().keys;
    for (Host* host : site_) {
      if (ForkJudge::KeysOf(host) != keys)
        throw Violation(host->name() + " has other keys than its leader");
    }
    if (!keys.empty() && !keys.rbegin()->starts_with("site0"))
      throw Violation("the cluster has a clone's keys");
  }
}

// --- Mishaps --------------------------------------------------------------------------------------

void OldCopies::RollBack() {
  const std::vector<Host*> all = site_.Draw(site_.size());
  const size_t count = rng_.Percent(35) ? all.size() : rng_.Between(1, all.size());
  std::vector<Volume> copies;
  std::map<const Host*, Index> commits;  // of the copies
  for (size_t i = 0; i < count; ++i) {
    copies.push_back(all[i]->CopyVolume());
    if (all[i]->runs()) commits[all[i]] = all[i]->node.core().commit();
    world_->RunFor(rng_.Below(500 * kMillisecond));
  }
  Work();
  const ForkJudge::Floor backed_up = Rest();

  const bool is_on_purpose = count == all.size() && rng_.Percent(25);
  const bool is_reachable = rng_.Percent(60);
  world_->Trace(fmt::format("MISHAP: {} machines get old copies; the backup responds: {}", count,
                            is_reachable));
  world_->Count(Event::kOldCopy);
  for (Host* host : all) host->SwitchOff();
  for (size_t i = 0; i < count; ++i) all[i]->Mount(copies[i]);
  if (is_on_purpose) all.front()->ChooseRollback(start::RecoverRequest::KEEP_DATA);
  SetClocks();
  world_->crashes_left = rng_.Below(3);
  world_->backups->SetReachable(is_reachable);
  const ForkJudge::Floor floor{backed_up.revision,
                               is_on_purpose ? ForkJudge::Keys() : backed_up.keys};
  judge_.Require(is_reachable ? floor : ForkJudge::Floor());
  judge_.SetWriting(rng_.Percent(85));
  for (size_t i = 0; i < count; ++i) all[i]->SwitchOn();
  if (rng_.Percent(75)) world_->RunFor(rng_.Below(20 * kSecond));
  site_.SwitchOn();
  world_->RunFor(8 * kSecond);
  world_->backups->SetReachable(true);
  world_->RunFor(3 * kSecond);
  judge_.Require(floor);
  judge_.SetWriting(true);
  world_->RunFor(3 * kSecond);

  for (size_t i = count; i < all.size(); ++i) {
    const auto has_replayed = [host = all[i]] {
      return host->runs() && host->node.core().applied() == host->node.core().commit();
    };
    if (!world_->RunUntil(has_replayed, 20 * kSecond))
      throw Stuck(all[i]->name() + " does not start");
    ForkJudge::CheckHas(all[i], backed_up.keys, "which it had before others were rolled back");
  }
  // Older copies may elect a leader that lacks what a newer copy knows to be committed. No side is
  // then given up without an operator.
  const bool have_split = std::ranges::any_of(commits, [&commits](const auto& copy) {
    const auto is_older = [&copy](const auto& other) { return other.second < copy.second; };
    return copy.first->runs() && copy.first->node.core().is_contradicted() &&
           std::ranges::any_of(commits, is_older);
  });
  const bool is_curable =
      count <= all.size() / 2 ||
      (is_on_purpose ? !have_split : is_reachable && (restores_ || count < all.size()));
  is_curable ? RequireWhole() : Repair();
}

void OldCopies::MountLate() {
  judge_.Require(Rest());
  world_->Trace("MISHAP: all volumes are late once");
  world_->Count(Event::kMissingVolumes);
  const std::vector<Volume> volumes = LoseVolumes();
  site_.SwitchOn();
  RequireWhole();
  Work();
  judge_.Require(Rest());
  LoseVolumes();
  for (size_t i = 0; i < volumes.size(); ++i) site_[i]->Mount(volumes[i]);
  site_.SwitchOn();
  RequireWhole();
}

void OldCopies::Clone() {
  if (rng_.Percent(60)) judge_.Require(Rest());
  world_->Trace("MISHAP: a clone starts elsewhere with the same backup");
  Site& clones = clones_.emplace(world_, 1);
  for (Host* host : clones) host->SwitchOff();
  Host* const clone = clones[0];
  clone->Mount(site_[0]->CopyVolume());
  clone->is_cut_off = true;
  clone->clock_ahead_us = static_cast<int64_t>(rng_.Below(7200 * kSecond));
  if (site_.size() > 1) clone->RequestRecovery(false, false);
  world_->RunFor(rng_.Below(3 * kSecond));
  clone->SwitchOn();
  const ForkJudge& judge = clone_judge_.emplace(world_, Hosts({clone}));
  world_->RunFor(world_->plan().flags.backup.retention_ms * kMillisecond + 15 * kSecond);
  if (judge.last_key().empty()) throw Stuck("the clone takes no writes");

  const HistoryId history = site_[0]->history_id();
  for (Host* host : site_) host->Crash(CrashKind::kProcess, 0);
  RequireWhole();
  if (site_[0]->history_id() != history)
    throw Violation("a clone has ended the original's history");
  if (restores_) RestoreFromHalfCopy();
  clone->SwitchOff();
}

// A series of which no file has arrived can't be noticed, so all begin at once.
void OldCopies::RestoreFromHalfCopy() {
  judge_.Require(Rest());
  world_->Trace("MISHAP: all volumes are lost, and the backup is copied in slowly");
  world_->Count(Event::kTotalLoss);
  if (clones_) (*clones_)[0]->SwitchOff();
  LoseVolumes();
  MemoryPlace* const place = world_->backups->place();
  const std::map<std::string, std::string> files = place->TakeAll();
  const std::array<const char*, 3> folders{"/changes/", "/full/", "/marks/"};
  std::map<std::string, size_t> copied;  // how many folders of each series
  const size_t first = rng_.Percent(60) ? 0 : rng_.Below(3);
  for (size_t step = 0; step < folders.size(); ++step) {
    for (const auto& [path, bytes] : files) {
      const size_t ahead =
          copied.try_emplace(path.substr(0, path.find('/')), rng_.Percent(30) ? 2 : 0)
              .first->second;
      for (size_t i = 0; i <= step + ahead; ++i) {
        if (path.find(folders[(first + i) % 3]) != std::string::npos) place->Put(path, bytes);
      }
    }
    site_.SwitchOn();
    judge_.SetWriting(true);
    world_->RunFor(rng_.Below(9 * kSecond));
  }
  RequireWhole();
}

// --- Between mishaps ------------------------------------------------------------------------------

void OldCopies::Work() {
  judge_.SetWriting(true);
  const uint64_t choice = rng_.Below(4);
  for (Host* host : site_) {
    if (choice == 0 || (choice == 1 && host->node.leads())) host->Crash(CrashKind::kProcess, 0);
  }
  RequireWhole();
  world_->RunFor(rng_.Below(5 * kSecond));
}

ForkJudge::Floor OldCopies::Rest() {
  judge_.SetWriting(false);
  world_->RunFor(6 * kSecond);
  Host* const leader = site_.Leader();
  if (leader == nullptr) throw Stuck("an idle cluster has lost its leader:" + site_.ToString());
  return {leader->node.store().revision(), ForkJudge::KeysOf(leader)};
}

std::vector<Volume> OldCopies::LoseVolumes() {
  std::vector<Volume> volumes;
  for (Host* host : site_) volumes.push_back(host->Mount({}));
  SetClocks();
  world_->crashes_left = rng_.Below(3);
  return volumes;
}

void OldCopies::SetClocks() {
  const auto draw = [this] {
    return (static_cast<int64_t>(rng_.Below(14'400)) - 7200) * 1'000'000;
  };
  const int64_t of_all_us = rng_.Percent(40) ? draw() : 0;
  for (Host* host : site_) {
    host->clock_ahead_us = rng_.Percent(20) ? draw() : of_all_us;
    world_->Trace(fmt::format("the clock of {} is {} s ahead", host->name(),
                              host->clock_ahead_us / 1'000'000));
  }
}

bool OldCopies::AwaitWhole(uint64_t patience_us) {
  judge_.SetWriting(true);
  const auto is_whole = [this, before = judge_.last_key()] {
    const Host* const leader = site_.Leader();
    return leader != nullptr && judge_.last_key() != before &&
           leader->node.core().membership().voters.size() == site_.size() &&
           std::ranges::all_of(site_, [leader](const Host* host) {
             return IsWith(*host, *leader) && host->node.serves() &&
                    host->node.core().applied() == leader->node.core().last_index();
           });
  };
  if (!world_->RunUntil(is_whole, patience_us)) return false;
  world_->crashes_left = 0;
  for (Host* host : site_) host->node.disk().KillAfter(UINT64_MAX);
  return true;
}

void OldCopies::RequireWhole() {
  if (!AwaitWhole(60 * kSecond))
    throw Stuck("the cluster does not become whole without an operator:" + site_.ToString());
}

// Takes any choices that `raftkvctl recover` offers.
void OldCopies::Repair() {
  for (int tries = 0; !AwaitWhole(tries == 0 ? 15 * kSecond : 8 * kSecond); ++tries) {
    if (tries > 12) throw Stuck("recover does not make the cluster whole:" + site_.ToString());
    world_->crashes_left = 0;
    Operator person(world_, &site_, site_.Draw(1).front());
    const auto choice = person.Choose([](const start::Choice&) { return true; });
    if (!choice) continue;
    if (!choice->is_default() || choice->name() != "restore") {
      judge_.Require({});
      is_backup_clear_ = false;
    }
    const auto kept = std::ranges::find_if(site_, [&choice](const Host* host) {
      return host->runs() && std::ranges::contains(choice->kept(), host->flags.name);
    });
    const ForkJudge::Keys keys = kept == site_.end() ? ForkJudge::Keys() : ForkJudge::KeysOf(*kept);
    if (person.CarryOut(*choice) && kept != site_.end() && (*kept)->runs())
      ForkJudge::CheckHas(*kept, keys, "although the operator has chosen its data");
  }
}

}  // namespace raftkv::sim::bad_days
