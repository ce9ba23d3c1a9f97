// Plays one of an operator's bad days: mishaps that the seed chooses, alone or on top of each other,
// and their repair (docs/internals/testing.md).
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "sim/bad_days/site.h"
#include "sim/bad_days/two_sites.h"
#include "sim/faults.h"

namespace raftkv::sim::bad_days {

class Story {
 public:
  // The arguments must outlive the story.
  Story(World* world, Site* site, Faults* faults)
      : world_(world), rng_(world->RngOf(Fault::kMishap)), site_(*site), faults_(faults) {}

  // These two leave a whole cluster. The first plays the plan's mishaps, amid its other faults.
  void Play();
  void RecoverFromLostMajority();

 private:
  // Says whether a cluster that was whole before a mishap must get over it without the operator.
  enum class Cure : uint8_t { kUnaided, kOperator };

  void Found();
  Cure PlayMishap(bool is_whole);
  Cure PlayWithSites(bool is_whole);
  Cure LoseVolumes(bool of_all);
  Cure LoseEverything();
  Cure PutOldCopyBack();
  Cure SwapWithTwin();
  Cure RecoverByMistake();
  Cure LoseMajority(bool is_sound);
  Cure DamageMembers(bool is_whole);

  // Lets up to so many seconds pass, in which a machine may crash.
  void Pass(uint64_t seconds_max);
  void StopCrashes();
  bool Recover(Host* survivor);
  void Settle(Cure cure);

  World* const world_;
  Rng& rng_;
  Site& site_;
  Faults* const faults_;
  const start::Flags& flags_ = world_->plan().start;
  // With other faults, an operator may be needed after any mishap.
  const bool is_alone_ = world_->plan().HasOnly(Fault::kMishap);
  TwoSites two_sites_{world_, &site_, is_alone_};  // only with Plan::has_sites
  std::optional<Site> twin_;
  std::vector<Volume> old_copies_;  // one for each machine
  bool is_backup_clear_ = false;    // it holds one line of histories, so a restore needs no choice
};

}  // namespace raftkv::sim::bad_days
