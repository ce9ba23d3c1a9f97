// Runs one simulation: nodes, network, clients and faults, on simulated time.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <queue>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "sim/bad_days/counts.h"
#include "sim/clients/kv_clients.h"
#include "sim/clients/lease_clients.h"
#include "sim/clients/list_clients.h"
#include "sim/clients/requests.h"
#include "sim/clients/rights_client.h"
#include "sim/clients/watch_clients.h"
#include "sim/fault_dice.h"
#include "sim/faults.h"
#include "sim/host.h"
#include "sim/judges/checker.h"
#include "sim/judges/watcher.h"
#include "sim/machine/seams.h"
#include "sim/network.h"
#include "sim/node/node.h"
#include "sim/plan.h"
#include "sim/recovery/backups.h"
#include "sim/recovery/lost_majority.h"
#include "sim/world.h"

namespace raftkv::sim {

// Signals that the cluster did not work again after the faults had stopped.
class Stuck : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};
// Signals that a node ended or refused to start, although its disk was intact.
class Crashed : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

struct RunSummary {
  uint64_t hash = 0;  // covers every disk operation and message, in order
  uint64_t steps = 0;
  uint64_t micros = 0;  // simulated
  uint64_t restarts = 0;
  uint64_t refused = 0;  // starts that were refused after a harsh power loss
  uint64_t healed = 0;   // nodes that lost acknowledged entries and recovered them
  uint64_t disk_operations = 0;
  uint64_t messages = 0;
  uint64_t committed = 0;
  uint64_t acknowledged = 0;  // reads and writes, each checked
  uint64_t leaders = 0;
  uint64_t snapshots = 0;
  uint64_t configs = 0;
  uint64_t hashes_compared = 0;
  WatchCounts watches;
  uint64_t leases_ended = 0;
  ListCounts lists;
  std::array<uint64_t, kFaultKinds> faults{};  // how often each kind happened
  bad_days::Counts bad_days{};

  void Add(const RunSummary& other);
};
std::string ToString(const RunSummary& summary);

// Runs the nodes and the queue of events. The network, the faults and the clients see it as a World.
class Cluster final : private World {
 public:
  // Sets up the simulation. If `trace` is true, every event is printed to stdout.
  Cluster(const Plan& plan, bool trace);
  ~Cluster() override;

  // Runs the simulation to its end. Throws Violation, Stuck or Crashed.
  RunSummary Run();
  RunSummary summary() const;

 private:
  struct Event {
    uint64_t time = 0;
    uint64_t number = 0;
    std::function<void()> run;
    bool operator>(const Event& other) const {
      return std::pair(time, number) > std::pair(other.time, other.number);
    }
  };

  // World
  const Plan& plan() const override { return plan_; }
  const Hosts& hosts() const override { return hosts_; }
  uint64_t now() const override { return now_; }
  bool is_calm() const override { return calm_; }
  void At(uint64_t delay_us, std::function<void()> run) override;
  void On(Host* host, uint64_t delay_us, std::function<void()> run) override;
  void Do(Host* host, const std::function<void()>& run) override;
  void Crash(Host* host, CrashKind kind, uint64_t down_us) override;
  void AddToHash(uint64_t value) override;
  void Trace(const std::string& event) const override;
  bool is_traced() const override { return trace_; }

  // cluster.cc: time and nodes.
  void StepOnce();
  void Collect(Host* host);
  void ScheduleWork(Host* host);
  void Start(Host* host);
  void Ended(Host* host, const std::string& why);
  void Ended(Host* host, const ProcessEnd& end);
  bool FailedByFault(const Host& host) const;
  void SetClocks(Host* host);
  void ScheduleWake(Host* host);
  bool WasRemoved(const Host& host) const;
  void Maintain(Host* host);

  // first_start.cc: members of the new cluster ask each other before they create a database.
  bool MayCreateDatabase(Host* host);
  void AskOthers(Host* host);
  void AskToStart(Host* host, Host* other);
  void TakeFirstStartAnswer(Host* host, NodeId from, const wal::FirstStartAnswer& answer);

  // healing.cc: a node that can't use its directory is lost, or comes back under a new id.
  void GiveUp(Host* host);
  void AskToHeal(Host* host);
  void TakeHealAnswer(Host* host, const Membership& members);
  // Returns whether a node that asked to be healed is no voter yet.
  bool IsHealing() const;

  // quiet.cc: after the faults.
  void Heal();
  void Converge();
  bool HasConverged();
  void CheckQuiet();
  void RestartAll(const Membership& members);

  const Plan plan_;
  const bool trace_;
  Rng rng_;  // shared with the network and the key-value clients
  const Membership first_members_;
  Checker checker_;
  Hosts hosts_;
  std::priority_queue<Event, std::vector<Event>, std::greater<>> events_;
  uint64_t now_ = 0;
  uint64_t last_event_ = 0;
  bool calm_ = false;   // the faults have stopped
  RunSummary summary_;  // summary() adds what the checker, the disks and the parts below count

  // Each of these uses only members above it.
  FaultDice dice_;
  Network network_;
  Requests requests_;
  RightsClient rights_client_;
  Faults faults_;
  KvClients kv_clients_;
  WatchClients watch_clients_;
  LeaseClients lease_clients_;
  ListClients list_clients_;
  Backups backups_;
  LostMajority lost_majority_;
};

}  // namespace raftkv::sim
