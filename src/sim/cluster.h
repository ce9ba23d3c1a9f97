// Runs one simulation: nodes, network, clients and faults, on simulated time.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <queue>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "sim/judges/checker.h"
#include "sim/judges/watcher.h"
#include "sim/machine/seams.h"
#include "sim/node/node.h"
#include "sim/plan.h"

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
  std::array<uint64_t, kFaultKinds> faults{};  // how often each kind happened

  void Add(const RunSummary& other);
};
std::string ToString(const RunSummary& summary);

class Cluster {
 public:
  // Sets up the simulation. If `trace` is true, every event is printed to stdout.
  Cluster(const Plan& plan, bool trace);
  ~Cluster();

  // Runs the simulation to its end. Throws Violation, Stuck or Crashed.
  RunSummary Run();
  RunSummary summary() const;

 private:
  struct Host;  // a node and what surrounds it
  struct Client;
  struct WatchClient;
  struct LeaseHolder;
  struct Event {
    uint64_t time = 0;
    uint64_t number = 0;
    std::function<void()> run;
    bool operator>(const Event& other) const {
      return std::pair(time, number) > std::pair(other.time, other.number);
    }
  };

  // cluster.cc: time and nodes.
  void At(uint64_t delay_us, std::function<void()> run);
  // Runs something on a node, unless the node has crashed by then. If the node is paused, it runs
  // after the pause.
  void On(Host* host, uint64_t delay_us, std::function<void()> run);
  void StepOnce();
  void Do(Host* host, const std::function<void()>& run);
  void Collect(Host* host);
  // Sends an answer to its client, after a while.
  void GiveAnswer(Answer answer);
  void ScheduleWork(Host* host);
  void Start(Host* host);
  void Crash(Host* host, CrashKind kind, uint64_t down_us);
  void Ended(Host* host, const std::string& why);
  void Ended(Host* host, const ProcessEnd& end);
  bool FailedByFault(const Host& host) const;
  void SetClocks(Host* host);
  void ScheduleWake(Host* host);
  bool WasRemoved(const Host& host) const;
  void Maintain(Host* host);
  Host* HostOf(NodeId id);
  Host* Leader();
  // Returns the leader, or null if there is none or it is paused.
  Host* RunningLeader();
  bool IsMember(const Host& host);
  void Trace(const std::string& event) const;

  // first_start.cc: members of the new cluster ask each other before they create a database.
  bool MayCreateDatabase(Host* host);
  void AskOthers(Host* host);
  void AskToStart(Host* host, Host* other);
  void TakeFirstStartAnswer(Host* host, NodeId from, const wal::FirstStartAnswer& answer);

  // network.cc
  void Send(Packet packet);
  void Deliver(Packet packet);
  uint64_t Latency();
  bool Reaches(NodeId from, NodeId to) const { return !cut_.contains({from, to}); }
  void SendSnapshot(Host* from, NodeId to);

  // faults.cc
  void ScheduleFaults();
  void Repeat(Fault fault, const std::function<void(Rng*)>& run);
  void Happened(Fault fault) { ++summary_.faults[static_cast<size_t>(fault)]; }
  Host* AnyHost(Rng* rng);
  // Picks a random node, and returns null if it is down.
  Host* AnyUp(Rng* rng);
  bool PutAtRisk(Host* host);
  bool StopToDamage(Host* host, uint64_t down, Fault fault);
  void LoseTail(Rng* rng, bool when_it_matters);
  void LoseTailOf(Host* host, bool put_back, uint64_t part, uint64_t down);
  // Cuts off a minority, and later calls `lose` for a follower and moves it to that minority's
  // side. `lose` stops a running node and damages its disk.
  void LoseWhenItMatters(Rng* rng, const std::function<void(Host*)>& lose);
  void Wipe(Host* host, uint64_t down);
  void Rot(Rng* rng);
  void FailDisk(Fault fault, Rng* rng);
  void Partition(Rng* rng);
  // Returns the leader half of the time, if there is one, and otherwise any node.
  Host* LeaderOrAny(Rng* rng);
  // Cuts all links of the node for a while, in both directions.
  void Isolate(Host* host, uint64_t for_us);
  // Cuts the links between these nodes and the others.
  void Split(const std::set<NodeId>& side);
  // Restores the links. Some may lose messages for a while.
  void Reconnect();
  void BeFlaky(Rng* rng);
  void ChangeMembership(Rng* rng);
  void ChangeSessionLimits(Rng* rng);
  Rng& RngOf(Fault fault) { return fault_rngs_[static_cast<size_t>(fault)]; }

  // clients.cc
  void StartClients();
  void NextOperation(Client* client);
  void Compact();
  void SendOperation(Client* client);
  void TakeOperation(Host* host, Client* client, uint64_t request);
  void TakeAnswer(Client* client, const Answer& answer);
  void EndOperation(Client* client);
  // Returns whether the client can repeat its operation without the risk that it is applied twice.
  bool MayRetry(const Client& client) const;

  // watches.cc
  void StartWatchers();
  int64_t RevisionOf(const Host& host) const;
  void Connect(WatchClient* client);
  // Lets the client know, after a while, that its stream has ended.
  void EndStream(WatchClient* client, uint64_t stream);
  void SendRequests(WatchClient* client, std::vector<etcdserverpb::WatchRequest> requests);
  void TakeWatchOutput(Host* host, WatchOutput output);
  void ActOnWatches(WatchClient* client);
  bool AreWatchersServed() const;

  // rights.cc
  void ChangeRights(Rng* rng);
  // Checks whether the node accepts a user's write. Sets `caller` if authentication is on.
  Status Admit(const Host& host, const std::string& user, store::CommandType type,
               const std::string& body, std::optional<store::Caller>* caller) const;
  void WriteAs(Host* host, const std::string& user, uint64_t request, store::CommandType type,
               const store::SessionRef& session, const std::string& body);

  // leases.cc
  void StartLeaseHolders();
  void ActOnLease(LeaseHolder* holder);
  void Grant(LeaseHolder* holder);
  void Renew(LeaseHolder* holder);
  void WriteForLease(LeaseHolder* holder, store::CommandType type,
                     const google::protobuf::MessageLite& body,
                     std::function<void(const Answer&)> done);
  uint64_t Expect(LeaseHolder* holder, std::function<void(const Answer&)> done);
  void Promise(int64_t id, uint64_t asked, int64_t ttl_s);
  void CheckEndedLeases();

  // quiet.cc: after the faults.
  void Heal();
  void Converge();
  bool HasConverged();
  void CheckQuiet();
  void RestartAll(const Membership& members);

  const Plan plan_;
  const bool trace_;
  Rng rng_;
  std::vector<Rng> fault_rngs_;
  const Membership first_members_;
  Checker checker_;
  std::vector<std::unique_ptr<Host>> hosts_;
  std::vector<std::unique_ptr<Client>> clients_;
  std::vector<std::unique_ptr<WatchClient>> watch_clients_;
  WatchCounts watch_counts_;
  Rng watch_rng_;
  uint64_t last_stream_ = 0;
  std::vector<std::unique_ptr<LeaseHolder>> lease_holders_;
  std::map<int64_t, uint64_t> lease_promises_;  // until when each lease must live at least
  Rng lease_rng_;
  int64_t last_lease_ = 0;
  std::priority_queue<Event, std::vector<Event>, std::greater<>> events_;
  uint64_t now_ = 0;
  uint64_t last_event_ = 0;
  bool calm_ = false;  // the faults have stopped
  bool clients_stop_ = false;
  std::set<std::pair<NodeId, NodeId>> cut_;
  uint64_t isolate_us_ = 0;  // not 0: cuts off the next leader that takes a write
  uint64_t flaky_until_ = 0;
  std::map<uint64_t, std::function<void(const Answer&)>> requests_;  // the unanswered requests
  uint64_t last_request_ = 0;
  uint64_t last_value_ = 0;
  uint64_t last_snapshot_ = 0;
  int64_t answered_revision_ = 0;                    // the highest one that a client has seen
  std::map<std::string, std::string> known_values_;  // the last value of each key that clients saw
  RunSummary summary_;
};

}  // namespace raftkv::sim
