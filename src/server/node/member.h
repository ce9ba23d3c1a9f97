// Runs one member of a cluster: Raft, the log writer, the loops that apply entries and keep leases,
// the links to other members, and snapshots. It serves no client by itself.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <utility>

#include "common/status.h"
#include "common/worker_pool.h"
#include "datadir/open.h"
#include "rpc/event_loop.h"
#include "server/admission/rooms/memory_budget.h"
#include "server/api/read_lanes.h"
#include "server/config/member_identity.h"
#include "server/config/options.h"
#include "server/loop/lease_loop.h"
#include "server/loop/raft_loop.h"
#include "server/metrics/metrics.h"
#include "server/net/port_certificates.h"
#include "server/peer/transport.h"
#include "server/snapshot/snapshot_receiver.h"
#include "server/snapshot/snapshot_sender.h"
#include "server/view/local_member.h"
#include "store/apply_loop.h"
#include "wal/commit_note.h"
#include "wal/log_writer.h"

namespace raftkv::server {

// Connects a Member to the parts that are built on it. No function may block.
class MemberListener {
 public:
  virtual ~MemberListener() = default;

  // These four run during Member::StartRaft, and afterwards on the raft thread.
  virtual void OnRoleChange(const raft::RoleChange& change) = 0;
  virtual void OnHealthChange(Health health) = 0;
  virtual void OnMembershipCommitted(const Membership& membership) = 0;
  // Reports that a snapshot is about to replace the applied state.
  virtual void OnInstalling(const raft::SnapshotMeta& snapshot) = 0;

  // Runs on the log's thread.
  virtual void OnLogSynced(std::chrono::microseconds took) = 0;
  // Runs on the apply thread after each batch.
  virtual void OnApplied() = 0;
  // Reports that the cluster has removed this member. May run more than once, on any thread.
  virtual void OnRemoved(const std::string& reason) = 0;
  // Works like Transport::OnRefused.
  virtual void OnRefused(const Status& refusal) = 0;

  // These two are the LeaseLoopHooks. They run on the lease thread, after Member::Start.
  virtual bool IsReadOnly() = 0;
  virtual void LookForLeader() = 0;
};

// One thread starts and stops it. The parts that it hands out are thread-safe.
class Member final : public LocalMember {
 public:
  // Call RecordStart on `data` first. All arguments must outlive the member.
  Member(const ServerOptions& options, const MemberIdentity& identity, MemoryBudget* memory,
         const datadir::Directory& data, wal::CommitNote commit_note,
         const PortCertificates& peer_certificates, rpc::EventLoop* event_loop, Metrics* metrics,
         MemberListener* listener);

  // Starts everything but Raft. The event loop must run from here until Stop has returned.
  Status Start();
  // Takes part in the cluster. Call it once the servers listen.
  void StartRaft() { raft_loop_.Start(event_loop_); }

  // If this member leads, asks another one to take over, and waits for that until `timeout`.
  void HandLeadershipOn(std::chrono::milliseconds timeout);
  // Stops the snapshot that is being received, and takes no other.
  void StopReceivingSnapshots();
  // Stops Raft, leases and scans, and fails every request that waits for them.
  void FailRequests();
  // Stops all threads. Idempotent.
  void Stop();

  MemoryBudget* memory() const { return memory_; }
  const datadir::Recovered& recovered() const { return data_.recovered; }
  store::ApplyLoop& apply_loop() { return apply_loop_; }
  Transport& transport() { return transport_; }
  // Returns the threads for small work that may wait for the disk.
  WorkerPool& readers() { return readers_; }
  ReadLanes& lanes() { return lanes_; }
  // Returns the one thread for slow work that can wait, such as hashes and comparisons.
  WorkerPool& background() { return background_; }
  RaftLoop& raft_loop() { return raft_loop_; }
  LeaseLoop& lease_loop() { return lease_loop_; }
  SnapshotReceiver* snapshot_receiver() { return snapshot_receiver_.get(); }  // null before Start

  // These functions implement LocalMember.
  const MemberIdentity& identity() const override { return identity_; }
  const datadir::Directory& data() const override { return data_; }
  ReplicaStatus status() const override { return raft_loop_.status(); }
  Term leads_in() const override { return Term(leads_in_term_); }
  uint64_t bytes_applied() const override { return raft_loop_.bytes_applied(); }
  uint32_t feature_level() const override { return raft_loop_.feature_level(); }
  void SetFeatureLevel(uint32_t level) override { raft_loop_.SetFeatureLevel(level); }
  void LimitWrites(uint64_t bytes) override { raft_loop_.LimitWrites(bytes); }
  void CutLog(Index index) override { raft_loop_.CutLog(index); }
  void ReadBarrier(Done done) override {
    raft_loop_.ReadBarrier(std::move(done), {}, {Claim::kOwn});
  }
  void TransferLeadership(NodeId to) override {
    raft_loop_.TransferLeadership(to, [](const Status& /*tried_again_later*/) {});
  }
  void Propose(store::CommandType type, const std::string& body, Term only_in, Done done) override;
  MemberProgress progress() const override;
  void LimitCompaction(std::function<bool()> has_room) override {
    apply_loop_.LimitCompaction(std::move(has_room));
  }
  void SendNotes(NodeId to, const peer::v1::Notes& notes) override {
    transport_.SendNotes(to, notes);
  }
  StatusOr<HashKvAnswer> AskHash(NodeId member, uint64_t revision,
                                 const ShouldStop& should_stop) override;

 private:
  void Measure(Scrape* out);
  void NoteCommit(LogPosition committed);
  RaftLoopHooks HooksForRaft();
  LeaseLoopHooks HooksForLeases();

  void OnRoleChange(const raft::RoleChange& change);
  void OnMembershipCommitted(const Membership& membership);
  void OnSynced(std::span<raft::AppendTask> tasks);
  void OnApplied(Index applied, uint64_t microseconds);
  void OnSnapshotReceived(NodeId from, Term term, raft::SnapshotMeta snapshot);

  const ServerOptions& options_;
  const MemberIdentity& identity_;
  MemoryBudget* const memory_;
  const datadir::Directory& data_;
  const Dialer& peers_;
  rpc::EventLoop* const event_loop_;
  Metrics* const metrics_;
  MemberListener* const listener_;
  prometheus::Histogram* const apply_seconds_;
  std::atomic<uint64_t> slow_applies_{0};
  std::atomic<uint64_t> leads_in_term_{0};

  wal::CommitNote commit_note_;
  // The entries that this start replays, and when it began; for the log and the metrics.
  const Index replay_from_;
  const Index replay_to_;
  const RaftLoop::Clock::time_point replay_start_ = RaftLoop::Clock::now();
  bool is_replaying_ = replay_to_ > replay_from_;
  std::atomic<double> replay_seconds_{0};

  store::ApplyLoop apply_loop_;
  Transport transport_;
  SpillSpace spill_{identity_.data_dir, options_.free_space_reserve_bytes,
                    [this] { return engine()->FreeBytes(); }};
  WorkerPool range_readers_;
  ReadLanes lanes_;
  WorkerPool readers_;
  WorkerPool background_;
  RaftLoop raft_loop_;
  wal::LogWriter log_writer_;
  LeaseLoop lease_loop_;
  SnapshotSender snapshot_sender_;
  std::unique_ptr<SnapshotReceiver> snapshot_receiver_;
};

}  // namespace raftkv::server
