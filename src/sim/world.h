// Holds what all parts of a run share: the queue of events, chance, the machines, the network, the
// backup storage and the judges.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/rng.h"
#include "sim/plan.h"
#include "sim/sickness/illness.h"
#include "sim/summary.h"
#include "sim/units.h"

namespace raftkv::sim {

class BackupJudge;
class HistoryJudge;
class LossJudge;
class Host;
class Network;
class Scheduler;

class World {
 public:
  // If `trace` is true, every event is printed to stdout.
  World(const Plan& plan, bool trace);
  ~World();

  const Plan& plan() const { return plan_; }
  // Returns the microseconds since the run began.
  uint64_t now() const { return summary.micros; }
  // Runs something after a delay. Events that are due at the same time keep their order.
  void At(uint64_t delay_us, std::function<void()> run) {
    events_.emplace(now() + delay_us, std::move(run));
  }
  void RunFor(uint64_t span_us);
  // Returns false if `is_done` is still false after `patience_us`.
  bool RunUntil(const std::function<bool()>& is_done, uint64_t patience_us);

  // Each kind of fault has random numbers of its own.
  Rng& RngOf(Fault fault) { return fault_rngs_[static_cast<size_t>(fault)]; }
  // Returns true with this probability, and counts it, if the plan has the fault and faults are on.
  bool Strikes(Fault fault, uint64_t percent);
  // Draws the time that one message takes without faults, between nodes or to and from a client.
  uint64_t Latency() { return rng.Between(100, 2000); }
  // Returns a number that is higher than all before.
  uint64_t NewId() { return ++last_id_; }

  void Count(Fault fault) { ++summary.faults.at(static_cast<size_t>(fault)); }
  void Count(Event event) { ++summary.bad_days.at(static_cast<size_t>(event)); }
  void Count(Job job) { ++summary.jobs.at(static_cast<size_t>(job)); }
  void AddToHash(uint64_t value) { summary.hash = Mix(summary.hash, value); }
  // Returns `summary`, with what the checkers and the disks have counted.
  RunSummary Summarize() const;
  // Prints an event if the run is traced. Ask is_traced first if the text is costly to make.
  void Trace(const std::string& event) const;
  bool is_traced() const { return trace_; }

  // Adds the machines of one cluster, and switches them on. `site` tells a cluster from its twin.
  std::vector<Host*> AddSite(int site);
  // Returns null for an address that no machine has, such as one with a flipped bit.
  Host* HostAt(const std::string& peer_url) const;

  Rng rng;
  RunSummary summary;
  bool is_calm = false;       // the faults have stopped
  uint64_t crashes_left = 0;  // that a mishap may still cause within starts
  // Counts the recoveries whose survivor lacked the entry that had added it.
  uint64_t recoveries_from_newcomers = 0;
  sickness::Illness illness;
  Host* running = nullptr;  // the machine whose process is doing something right now
  std::function<void(Host*)> on_leader_write;  // called once, when a leader next takes a write
  std::function<std::unique_ptr<Scheduler>(Host*)> make_scheduler;
  const std::unique_ptr<Network> network;
  const std::unique_ptr<HistoryJudge> histories;
  const std::unique_ptr<LossJudge> losses;
  const std::unique_ptr<BackupJudge> backups;
  std::vector<std::unique_ptr<Host>> hosts;

 private:
  const Plan plan_;
  const bool trace_;
  std::vector<Rng> fault_rngs_;
  std::multimap<uint64_t, std::function<void()>> events_;
  uint64_t last_id_ = 0;
};

}  // namespace raftkv::sim
