// Makes members ill, one spell at a time. If the run has no other fault, each member also gets a client
// that writes, reads and renews a lease, and a judge says who must be served when.
#pragma once

#include <map>

#include "sim/cluster.h"
#include "sim/sickness/availability_judge.h"

namespace raftkv::sim::sickness {

class Sickness {
 public:
  Sickness(World* world, const Hosts& hosts)
      : world_(world), hosts_(hosts), rng_(world->RngOf(Fault::kIllness)) {}

  // Schedules the spells, if the plan has any. They go on while the world is not calm.
  void Start();
  // Returns whether a preset has had enough of them.
  bool is_done() const { return world_->plan().of(Fault::kIllness) == 0 || spells_ > kSpells; }

 private:
  static constexpr int kSpells = 6;  // of illness and of recovery, in turn

  void NextSpell();
  void Overload(int range, bool deletes);
  void Check();
  void UseKeys(Host* host);
  void KeepLease(Host* host);

  World* const world_;
  const Hosts& hosts_;
  Rng& rng_;
  const bool is_judged_ = world_->plan().HasOnly(Fault::kIllness);
  AvailabilityJudge judge_;
  int spells_ = 0;
  std::map<const Host*, int64_t> leases_;
  int64_t answered_revision_ = 0;
};

}  // namespace raftkv::sim::sickness
