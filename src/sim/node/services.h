// Runs the product's services for clients on a simulated node, and connects them with its replica as
// RaftLoop does.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>

#include "server/loop/lease_loop.h"
#include "server/loop/raft_access.h"
#include "sim/machine/workers.h"
#include "sim/node/front_end.h"

namespace raftkv::sim {

class SimNode;

struct AdmissionCounts {
  uint64_t writes_delayed = 0;  // for their fair share
  uint64_t calls_delayed = 0;   // for their client's rate
  uint64_t scans_begun_again = 0;
  std::array<uint64_t, kLimits> refused{};

  uint64_t refused_at(Limit limit) const { return refused[static_cast<size_t>(limit)]; }
  void Add(const AdmissionCounts& other);
};

// Use it within a Scope of the node's environment.
class Services final : public server::RaftAccess {
 public:
  // Nothing has been applied to `store` yet. `send` takes the frames about leases.
  Services(SimNode* node, MemoryBudget* memory, const server::Replica* replica,
           store::KvStore* store, uint64_t seed,
           std::function<void(NodeId, const peer::v1::Frame&)> send);
  // Drops all calls, as the end of the process does.
  ~Services() override;

  // Call it before each turn of the replica.
  void BeforeTurn();
  void OnRoleChange(const raft::RoleChange& change);
  void OnHealthChange(server::Health health);
  // Does what is due on threads other than the raft thread.
  void Wake(Clock::time_point now);
  Clock::time_point next_wake() const;

  // RaftAccess
  bool has_replayed() const override { return replica_->has_replayed(); }
  bool awaits_first_leader() const override { return replica_->awaits_first_leader(); }
  bool has_leader() const override { return replica_->has_leader(); }
  uint64_t leader_changes() const override { return leader_changes_; }
  Term term() const override { return replica_->core().term(); }
  store::ClusterClock cluster_clock() const override { return replica_->status().clock; }
  server::Health health() const override { return replica_->health(); }
  uint32_t feature_level() const override;
  bool serves_clients() const override;

  SimWorkers& workers() { return workers_; }
  FrontEnd& front() { return front_; }
  server::LeaseLoop& leases() { return leases_; }
  server::WatchLoop& watches() { return clients_->watch.loop(); }
  server::ScanStats scan_stats() const { return lanes_->stats(); }
  server::RequestPath& path() { return clients_->path; }
  uint64_t calls_delayed() const { return clients_->admission.delayed_calls(); }

 private:
  void Pass(server::ReplicaWrite&& write) override;
  void Pass(server::ReplicaRead&& read) override;
  void Pass(ReplayWaiter&& waiter) override;
  void Wake() override {}  // The node wakes for its mail.
  void EndPausedWork();

  SimNode* const node_;
  const server::Replica* const replica_;
  store::KvStore* const store_;
  SimWorkers workers_;
  FrontEnd front_;
  WorkerPool readers_{1, "readers"};
  std::unique_ptr<server::ReadLanes> lanes_;
  server::Logins logins_{{.certificates_name_users = true}};
  server::LeaseLoop leases_;
  std::unique_ptr<server::ClientServices> clients_;
  Clock::time_point next_tidying_;
  uint64_t leader_changes_ = 0;
  Term leads_in_;
};

}  // namespace raftkv::sim
