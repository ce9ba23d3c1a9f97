// Plays the mishaps that copies of disks cause: rollbacks of any members, volumes that are late once,
// clones, and backups that are half copied. All of them come with wrong clocks, and crashes in starts.
#pragma once

#include <optional>
#include <vector>
#include "sim/bad_days/site.h"
#include "sim/judges/fork_judge.h"

namespace raftkv::sim::bad_days {

class OldCopies {
 public:
  // The arguments must outlive this object, and the world must not run after it.
  OldCopies(World* world, Site* site)
      : world_(world), rng_(world->RngOf(Fault::kMishap)), site_(*site), judge_(world, *site) {}

  // Throws Violation, Stuck or Crashed.
  void Play();

 private:
  void RollBack();
  void MountLate();
  void Clone();
  void RestoreFromHalfCopy();

  // Lets clients write for a while, perhaps with an election or a restart of all members.
  void Work();
  // Pauses the clients until all members and the backup have everything. Returns that.
  ForkJudge::Floor Rest();
  // Returns the volumes that the machines had.
  std::vector<Volume> LoseVolumes();
  void SetClocks();
  bool AwaitWhole(uint64_t patience_us);
  void RequireWhole();
  void Repair();

  World* const world_;
  Rng& rng_;
  Site& site_;
  const bool restores_ = world_->plan().start.restore.if_empty;
  ForkJudge judge_;
  std::optional<Site> clones_;
  std::optional<ForkJudge> clone_judge_;
  bool is_backup_clear_ = true;  // a restore needs no choice
};

}  // namespace raftkv::sim::bad_days
