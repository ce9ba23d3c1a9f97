// Builds a node from its parts, and starts and stops them in the right order.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>

#include "common/status.h"
#include "common/worker_pool.h"
#include "rpc/event_loop.h"
#include "server/api/node_api.h"
#include "server/auth/audit_log.h"
#include "server/auth/logins.h"
#include "server/config/options.h"
#include "server/grpc/client_api.h"
#include "server/http/http_api.h"
#include "server/loop/lease_loop.h"
#include "server/loop/raft_loop.h"
#include "server/metrics/metrics.h"
#include "server/net/descriptors.h"
#include "server/net/port_certificates.h"
#include "server/peer/peer_service.h"
#include "server/peer/transport.h"
#include "server/replica/recovery.h"
#include "server/snapshot/snapshot_receiver.h"
#include "server/snapshot/snapshot_sender.h"
#include "server/upkeep/auto_compactor.h"
#include "server/upkeep/defragmenter.h"
#include "server/upkeep/periodic_jobs.h"
#include "server/upkeep/replica_check.h"
#include "server/upkeep/session_limits_request.h"
#include "server/upkeep/token_use_sync.h"
#include "server/upkeep/upkeep.h"
#include "store/apply_loop.h"
#include "store/engine/directory_lock.h"
#include "store/engine/engine.h"
#include "store/engine/merge_limiter.h"
#include "wal/first_start.h"
#include "wal/log_writer.h"

namespace raftkv::server {

// Call Start and Stop on the main thread only.
class App {
 public:
  // Creates a node without starting it. `on_end` is called once, on any thread, when the node can't
  // go on and must be stopped; end_reason() then says why. `on_end` must not block. `stop`
  // interrupts Start.
  explicit App(ServerOptions options, std::function<void()> on_end = nullptr,
               std::stop_token stop = {});
  ~App();

  // Opens (or bootstraps) the data directory, verifies it, recovers, binds and serves. On failure
  // nothing is left running and the message says what to do. Returns kCancelled if a stop was
  // requested, but can't interrupt RocksDB.
  Status Start();

  // Transfers leadership, refuses new requests, finishes those under way (for a second at most),
  // flushes and closes. Returns OK if all data is flushed. A slow disk can delay this, but it is
  // safe to end the process at any point, as StopSignals does.
  Status Stop();

  // Runs `work` on the thread that serves clients and runs Raft, when that thread gets to it. Call
  // it only between Start and Stop.
  void PostToEventLoop(std::function<void()> work) { event_loop_->Post(std::move(work)); }

  // Returns why the node can't go on, or "" while all is well. Thread-safe.
  std::string end_reason() const;

 private:
  // app.cc
  Status OpenCertificates();
  Status OpenLogins();
  AcceptorTls PeerTls() const;
  Status OpenDirectory();
  Status BootstrapDirectory(const store::EngineOptions& engine) const;
  Status CheckIdentity();
  Status CheckBeforeDropping(const store::EngineOptions& engine);
  RecoveryOptions HowToRecover() const;
  Status Recover();

  // app_threads.cc
  void StartThreads();
  void MakeRaftLoop();
  void MakeLeaseLoop();
  void MakeTokenUseSync();
  void MakeSpaceKeepers();
  void MakeUpkeep();
  void AddPeriodicJobs();
  void MakeReplicaCheck();
  void MakeSessionLimitsRequest();
  void MakeAutoCompactor();
  void StartSnapshotSender();
  Status StartSnapshotReceiver();
  MaintenanceWork MakeMaintenanceWork();
  void End(const std::string& reason);
  void OnRemoved(const std::string& reason);
  JoinedCluster KnownCluster() const;

  Metrics::Sources MetricSources() const;
  Status StartServers();
  Status StartPeerServer();
  void OnRoleChange(const raft::RoleChange& change);
  void OnApplied(Index applied, uint64_t microseconds);
  void HandLeadershipOn();
  void FinishCalls(std::chrono::system_clock::time_point deadline);

  // The node's options. Once the data directory is open, they hold the ids stored there, because
  // the ids of a member that joined can't be derived from its flags.
  ServerOptions options_;
  const std::function<void()> on_end_;
  const std::stop_token stop_;
  mutable std::mutex end_mutex_;
  std::string end_reason_;
  Metrics metrics_;
  DescriptorShares descriptors_;
  std::unique_ptr<ConnectionLimit> client_connections_;
  std::unique_ptr<ConnectionLimit> peer_connections_;

  // The parts of the node, in the order in which they start. They are destroyed in reverse.
  PortCertificates client_certificates_;  // for clients, HTTP and metrics
  PortCertificates peer_certificates_;
  std::unique_ptr<AuditLog> audit_;  // null: there is none
  std::unique_ptr<Logins> logins_;
  std::unique_ptr<store::DirectoryLock> lock_;
  std::unique_ptr<store::Engine> engine_;
  Recovered recovered_;
  std::unique_ptr<store::ApplyLoop> apply_loop_;
  std::unique_ptr<rpc::EventLoop> event_loop_;
  std::unique_ptr<Transport> transport_;
  std::unique_ptr<WorkerPool> readers_;
  // One thread for slow work that can wait, such as hashes and comparisons.
  std::unique_ptr<WorkerPool> background_;
  std::unique_ptr<SpaceWatch> space_;
  std::unique_ptr<Defragmenter> defragmenter_;
  std::atomic<bool> stopping_{false};
  std::unique_ptr<RaftLoop> raft_loop_;
  std::unique_ptr<LeaseLoop> lease_loop_;
  std::unique_ptr<SnapshotSender> snapshot_sender_;
  std::unique_ptr<SnapshotReceiver> snapshot_receiver_;
  std::unique_ptr<wal::LogWriter> log_writer_;
  std::unique_ptr<NodeApi> api_;
  std::atomic<uint64_t> leads_in_term_{0};                // 0: this node does not lead
  std::unique_ptr<SessionLimitsRequest> session_limits_;  // null: its flags ask for nothing
  std::unique_ptr<ReplicaCheck> replica_check_;
  std::unique_ptr<AutoCompactor> auto_compactor_;
  std::unique_ptr<Upkeep> upkeep_;
  std::unique_ptr<TokenUseSync> token_use_sync_;
  PeriodicJobs periodic_;
  std::unique_ptr<wal::FirstStart> first_start_;
  std::unique_ptr<PeerService> peer_service_;
  std::unique_ptr<ClientApi> client_api_;
  std::unique_ptr<HttpApi> http_api_;

  // The gRPC server. Null until Start has made the servers; callbacks may run before that.
  std::atomic<ClientApi*> serving_{nullptr};
  // The entries that this start replays, and when it began; for the log and the metric.
  Index replay_from_;
  Index replay_to_;
  RaftLoop::Clock::time_point replay_start_;
  bool stopped_ = false;
};

}  // namespace raftkv::server
