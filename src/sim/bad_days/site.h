// Holds the machines that are meant to be one cluster, and repairs them as an operator would.
#pragma once

#include <memory>
#include <vector>

#include "sim/bad_days/machine.h"

namespace raftkv::sim::bad_days {

// Holds what a cluster and its twin have in common.
struct Setup {
  size_t members = 3;
  start::InitialState state = start::InitialState::kNew;
  bool heals = false;
  bool restores = false;
  NodeOptions node;
};

class Site {
 public:
  // Switches the machines on, and lets a client write to them.
  Site(Day* day, int number, const Setup& setup);

  Machine* operator[](size_t position) const { return machines_[position].get(); }
  auto begin() const { return machines_.begin(); }
  auto end() const { return machines_.end(); }
  // Returns `count` different machines.
  std::vector<Machine*> Draw(size_t count) const;
  void SwitchOn() const;

  // Returns whether all become intact voters of one cluster, which takes a new write.
  bool AwaitWhole(uint64_t patience_us) const;
  // Chooses a history and does what `raftkvctl doctor` advises, until the cluster is whole. Throws
  // Stuck if that does not help.
  void Repair();
  // Returns whether the machine has intact data of this site, from which a cluster could go on.
  bool CanSurvive(const Machine& machine) const;

 private:
  void KeepWriting();
  Machine* ChooseLeader(HistoryId kept) const;
  void HealOne(Machine* leader) const;
  void FoundAgain() const;

  Day* const day_;
  const int number_;
  const start::InitialState state_;
  const bool restores_;
  std::vector<std::unique_ptr<Machine>> machines_;
};

}  // namespace raftkv::sim::bad_days
