// Builds a node from its parts, and starts and stops them in the right order.
#pragma once

#include <atomic>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>

#include "backup/place/place.h"
#include "common/status.h"
#include "rpc/event_loop.h"
#include "server/activity/event_journal.h"
#include "server/activity/state_events.h"
#include "server/admission/rooms/memory_budget.h"
#include "server/api/node_api.h"
#include "server/config/options.h"
#include "server/metrics/metrics.h"
#include "server/node/front_ends.h"
#include "server/node/housekeeping.h"
#include "server/node/member.h"
#include "server/node/node_directory.h"
#include "server/node/recovery_watch.h"
#include "server/node/security.h"

namespace raftkv::server {

// Call Start and Stop on the main thread only.
class App final : private MemberListener {
 public:
  // Creates a node without starting it. `on_end` is called once, on any thread, when the node can't
  // go on as the member that it is; end_reason() then says why. It must be stopped, and the next
  // start decides what becomes of it. `on_end` must not block. `stop`
  // interrupts Start.
  explicit App(ServerOptions options, std::function<void()> on_end = nullptr,
               std::stop_token stop = {});
  // Stops the node, and closes its directory.
  ~App() override;

  // Opens (or bootstraps) the data directory, verifies it, recovers, binds and serves. On failure
  // the message says what to do. Returns kCancelled if a stop was
  // requested, but can't interrupt RocksDB.
  Status Start();

  // Waits until this member knows a leader and has caught up with it. Returns false if a stop is
  // requested first. Call it after Start.
  bool WaitUntilWorking();

  // Transfers leadership, refuses new requests, finishes those under way (for a second at most),
  // and flushes. Returns OK if all data is flushed. A slow disk can delay this, but it is
  // safe to end the process at any point, as StopSignals does.
  Status Stop();

  // Runs `work` once each thread that serves gRPC clients or runs Raft has got to it. Call it only
  // between Start and Stop.
  void PassThroughEventLoops(std::function<void()> work);

  // Returns why the node can't go on, or "" while all is well. Thread-safe.
  std::string end_reason() const;

 private:
  const MemberIdentity& identity() const { return directory_.identity; }  // Open sets it
  Status Open();
  void End(const std::string& reason);
  void Assemble(wal::CommitNote commit_note);
  MaintenanceWork MakeMaintenanceWork();
  void LogServing() const;
  void UpdateGrpcHealth();

  // These functions implement MemberListener.
  void OnRoleChange(const raft::RoleChange& change) override;
  void OnHealthChange(Health health) override;
  void OnMembershipCommitted(const Membership& membership) override;
  void OnInstalling(const raft::SnapshotMeta& snapshot) override;
  void OnLogSynced(std::chrono::microseconds took) override;
  void OnApplied() override;
  void OnRemoved(const std::string& reason) override;
  void OnRefused(const Status& refusal) override;
  bool IsReadOnly() override;
  void LookForLeader() override;

  const ServerOptions options_;
  const std::function<void()> on_end_;
  const std::stop_token stop_;
  mutable std::mutex end_mutex_;
  std::string end_reason_;
  std::atomic<bool> knows_leader_{false};
  std::mutex grpc_health_mutex_;  // so that an older verdict can't overwrite a newer one
  bool has_started_ = false;
  std::atomic<bool> stopping_{false};

  // The parts of the node, each built on those above it. They are destroyed in reverse.
  MemoryBudget memory_;
  EventJournal journal_;
  StateEvents state_events_{&journal_};
  Metrics metrics_;
  NodeCertificates certificates_;
  DescriptorShares descriptors_;
  std::unique_ptr<backup::Place> backup_place_;  // null without --backup-to
  Authentication authentication_;
  NodeDirectory directory_;
  // Assemble creates these six together; before that all are null.
  std::deque<rpc::EventLoop> client_loops_;  // none: clients share event_loop_
  std::unique_ptr<rpc::EventLoop> event_loop_;
  std::unique_ptr<Member> member_;
  std::unique_ptr<RecoveryWatch> recovery_watch_;
  std::unique_ptr<NodeApi> api_;
  std::unique_ptr<Housekeeping> housekeeping_;
  std::unique_ptr<FrontEnds> front_ends_;
};

}  // namespace raftkv::server
