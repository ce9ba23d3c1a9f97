// Plays one of an operator's bad days: mishaps that the seed chooses, alone or on top of each other,
// and their repair (docs/internals/testing.md).
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "sim/bad_days/site.h"

namespace raftkv::sim::bad_days {

class Story {
 public:
  // Of the plan, only the seed counts. If `trace` is true, the events are printed to stdout.
  Story(const Plan& plan, bool trace);

  // Throws Violation, Stuck or Crashed.
  RunSummary Run();
  RunSummary summary() const;

 private:
  // Says whether a cluster that was whole before a mishap must get over it without the operator.
  enum class Cure : uint8_t { kUnaided, kOperator };

  Cure PlayMishap(bool is_whole);
  Cure LoseVolumes(bool of_all);
  Cure LoseEverything();
  Cure PutOldCopyBack();
  Cure SwapWithTwin();
  Cure RecoverByMistake();
  Cure LoseMajority();
  Cure DamageMembers(bool is_whole);

  // Lets up to so many seconds pass, in which a machine may crash.
  void Pass(uint64_t seconds_max);
  void StopCrashes();
  bool Recover(Machine* survivor);
  void Settle(Cure cure);

  Day day_;
  Rng& rng_;
  const Setup setup_;
  Site site_;
  std::optional<Site> twin_;
  std::vector<Volume> old_copies_;  // one for each machine
  bool is_backup_clear_ = false;    // it holds one line of histories, so a restore needs no choice
};

}  // namespace raftkv::sim::bad_days
