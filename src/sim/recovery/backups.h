// Lets each node that believes it leads ship its log, with the real backup::Shipper, to one place
// that fails now and then. It stands in for server::ContinuousBackup, but writes no full copies.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "common/rng.h"
#include "sim/fault_dice.h"
#include "sim/judges/backup_judge.h"
#include "sim/judges/checker.h"
#include "sim/network.h"
#include "sim/recovery/memory_place.h"
#include "sim/world.h"

namespace raftkv::sim {

class Backups {
 public:
  // The arguments must outlive this object.
  Backups(World* world, FaultDice* dice, const Network* network, const Checker* checker);
  ~Backups();

  // Schedules the rounds, if the plan has a backup.
  void Start();
  // Returns the first entry that the node must keep in its log, or none.
  Index FirstNeeded(Host* host);
  // Returns whether the backup still lacks a committed command.
  bool IsBehind() const;

 private:
  class Member;

  // Returns the state of the node's current process.
  Member& MemberOf(Host* host);
  void ScheduleRound();
  void BeginRound(Host* host);
  void Ship(Host* host);
  void TellMembers(const Host& leader, Index end);
  bool Fails(uint64_t percent) { return !world_->is_calm() && rng_.Percent(percent); }
  Status FinishUpload(const std::string& path, const std::string& bytes);
  void Store(const std::string& path, const std::string& bytes);

  World* const world_;
  FaultDice* const dice_;
  const Network* const network_;
  const Checker* const checker_;
  const uint64_t round_every_us_;  // 0: there is no backup
  Rng& rng_;
  BackupJudge judge_;
  MemoryPlace place_;
  std::map<NodeId, std::unique_ptr<Member>> members_;
  NodeId last_shipper_;
  Index complete_to_;
};

}  // namespace raftkv::sim
