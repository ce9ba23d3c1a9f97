#include "sim/node/services.h"

#include <algorithm>
#include <utility>

#include "common/etcd_errors.h"
#include "server/api/calls/call_table.h"
#include "sim/machine/seams.h"
#include "sim/node/node.h"
#include "store/records/command.h"

namespace raftkv::sim {

void AdmissionCounts::Add(const AdmissionCounts& other) {
  writes_delayed += other.writes_delayed;
  calls_delayed += other.calls_delayed;
  scans_begun_again += other.scans_begun_again;
  for (size_t i = 0; i < refused.size(); ++i) refused[i] += other.refused[i];
}

Services::Services(SimNode* node, MemoryBudget* memory, const server::Replica* replica,
                   store::KvStore* store, uint64_t seed,
                   std::function<void(NodeId, const peer::v1::Frame&)> send)
    : RaftAccess(node->options().requests,
                 std::chrono::microseconds(node->options().request_timeout_us), memory),
      node_(node),
      replica_(replica),
      store_(store),
      workers_(node->env(), seed),
      front_(&workers_, node->options().clients),
      lanes_(std::make_unique<server::ReadLanes>(&readers_, node->options().scans, memory)),
      leases_(node->options().lease, store, this,
              {.read_only = [this] { return !clients_->path.CheckWritable().ok(); },
               .look_for_leader = [this] { clients_->leases.LookForLeader(); },
               .send = std::move(send),
               .last_expiry_cost = [] { return std::chrono::microseconds(100); }}) {
  server::ServerOptions flags;
  flags.max_txn_ops = 100'000;  // large transactions keep members busy, and fill disks
  flags.election_timeout_ms = node->options().lease.election_timeout.count();
  server::ClientServices::Parts parts{.store = store,
                                      .raft = this,
                                      .lease_loop = &leases_,
                                      .readers = &readers_,
                                      .lanes = lanes_.get(),
                                      .logins = &logins_,
                                      .memory = memory,
                                      .watch = node->options().watch};
  parts.has_replayed_rights = [this] { return has_replayed() && !store_->applied().awaits_raise; };
  parts.watch.memory = memory;
  clients_ = std::make_unique<server::ClientServices>(
      flags, server::MemberIdentity{SimNode::kCluster, node->id()}, parts);
  clients_->methods = server::MakeMethods(clients_.get(), {});
  front_.Serve(clients_.get(), store, &logins_);
}

Services::~Services() {
  const auto drop_work = [this] {
    for (const auto kind : {SimWorkers::kSlow, SimWorkers::kReaders, SimWorkers::kLoop})
      workers_.Drop(kind);
  };
  front_.CancelAll();
  drop_work();
  // A stream of renewals keeps itself alive until it hears of its end.
  clients_->leases.StopStreams();
  workers_.Run(SimWorkers::kLoop);
  EndPausedWork();
  drop_work();
  front_.DropCalls();
  drop_work();
  store_->SetObserver(nullptr);
  // A scan that has failed a check never ends, and the lanes would wait for it.
  const server::ScanStats scans = lanes_->stats();
  if (scans.running + scans.paused + scans.waiting > 0) std::ignore = lanes_.release();
}

// Paused scans must let go of RocksDB before that is closed.
void Services::EndPausedWork() {
  const SimClock at_end = node_->clock();
  do {
    node_->clock().steady += 100'000;
    lanes_->EndAbandonedScans();
    try {
      workers_.Run(SimWorkers::kPausing);
    } catch (const ProcessEnd&) {  // NOLINT(bugprone-empty-catch): the process has ended already
    }
    workers_.Drop(SimWorkers::kSlow);
  } while (workers_.Has(SimWorkers::kPausing));
  node_->clock() = at_end;
}

uint32_t Services::feature_level() const { return node_->feature_level(); }

bool Services::serves_clients() const {
  const Membership& members = replica_->core().membership();
  // The learners of a timed run stand for standbys.
  return members.IsVoter(node_->id()) || members.IsStandby(node_->id()) ||
         node_->options().is_timed;
}

void Services::Pass(server::ReplicaWrite&& write) {
  if (const std::optional<uint64_t> request = front_.RequestOf(write))
    node_->observer().OnCommand(write.id, *request);
  node_->Post([write = std::move(write)](server::Replica& replica) mutable {
    replica.Write(std::move(write));
  });
}

void Services::Pass(server::ReplicaRead&& read) {
  node_->Post([read = std::move(read)](server::Replica& replica) { replica.Read(read); });
}

void Services::Pass(ReplayWaiter&& waiter) {
  node_->Post([waiter = std::move(waiter)](server::Replica& replica) {
    replica.AwaitStart(waiter.read, waiter.requires_leader);
  });
}

void Services::BeforeTurn() {
  const raft::Core& core = replica_->core();
  SetBacklog(core.last_index() - std::min(core.applied(), core.last_index()));
}

void Services::OnRoleChange(const raft::RoleChange& change) {
  leader_changes_ += !change.leader.none();
  leases_.OnRoleChange(change);
  const Term led_in =
      std::exchange(leads_in_, change.role == raft::Role::kLeader ? change.term : Term());
  if (led_in.none() || led_in == leads_in_) return;
  // The lease thread may propose an expiry just before it hears that its term is over. That hardly
  // ever happens by chance, so it is done after every term. The replica must refuse it.
  Write(
      store::EncodeCommand(store::CommandType::kLeaseExpire, led_in.value(), {},
                           store::EncodeLeaseExpiry({led_in, {{1, Index(1)}}})),
      [](const store::ApplyResult&) {}, {server::Claim::kOwn}, led_in);
}

void Services::OnHealthChange(server::Health health) {
  if (health.is_stuck()) FailWaitingWrites(/*fails_all=*/true, ErrorFor(health));
  clients_->watch.EndStreamsThatRequireLeader();
  clients_->leases.EndUnservableStreams();
}

void Services::Wake(Clock::time_point now) {
  front_.RunTimers();
  if (now >= watches().next_step()) watches().Step();
  if (now >= leases_.next_step()) leases_.Step();
  if (now < next_tidying_) return;
  next_tidying_ = now + node_->options().replica.tick;
  FailWaitingWrites(/*fails_all=*/false, has_leader() ? ErrTimeout() : ErrNoLeader());
  lanes_->EndAbandonedScans();
  clients_->quotas.Step();
}

// Tidying needs no time of its own, because the replica wakes at every tick.
Services::Clock::time_point Services::next_wake() const {
  return std::min({front_.next_timer(), clients_->watch.loop().next_step(), leases_.next_step()});
}

}  // namespace raftkv::sim
