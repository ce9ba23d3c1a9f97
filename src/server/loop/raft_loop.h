// Runs a replica on a thread. Adds a mailbox for requests from other threads, and a status that they
// may read.
//
// "The raft thread" is the event loop's thread. Raft runs there after each batch of network events;
// such a run is called a turn.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "common/mailbox.h"
#include "common/progress/work_meter.h"
#include "common/status.h"
#include "common/types.h"
#include "raft.pb.h"
#include "rpc/event_loop.h"
#include "server/admission/rooms/memory_budget.h"
#include "server/loop/raft_access.h"
#include "server/peer/port_probe.h"
#include "server/peer/transport.h"
#include "server/replica/replica.h"
#include "store/apply_loop.h"
#include "wal/log_writer.h"

namespace raftkv::server {

// Holds the status that the raft thread publishes for status pages and metrics. Each copy is
// consistent in itself.
struct RaftStatus : ReplicaStatus {
  uint64_t peer_batches_dropped = 0;
  RequestStats requests;
};

struct RaftLoopOptions {
  std::chrono::milliseconds tick{100};
  std::chrono::milliseconds request_timeout{7000};
  std::chrono::milliseconds transfer_timeout{2000};
  RequestLimits requests;        // more are refused with ErrTooManyRequests
  uint32_t election_ticks = 10;  // as in raft::Options
  bool awaits_backup = false;    // as in ReplicaOptions
  MemoryBudget* memory = StandaloneBudget();
};

// Holds functions that the loop calls on the raft thread. They must not block. ReplicaIo
// says when each is called.
struct RaftLoopHooks {
  std::function<void(const raft::RoleChange&)> role_changed = [](const auto&) {};
  std::function<void(const Membership&)> membership_changed = [](const auto&) {};
  std::function<void(const Membership&)> membership_committed = [](const auto&) {};
  // Sends a snapshot to a follower.
  std::function<void(NodeId to, Term term, Index first_index)> snapshot_wanted = [](auto...) {};
  // Reports that a snapshot is about to replace the applied state.
  std::function<void(const raft::SnapshotMeta&)> installing = [](const auto&) {};
  std::function<void(Health)> health_changed = [](Health) {};
  std::function<void()> removed = [] {};
  // Receives another member's questions or answers about leases.
  std::function<void(NodeId from, peer::v1::Frame&&)> lease_frame = [](NodeId, auto&&) {};
  std::function<void(BacklogUpdate)> backlog_changed = [](const auto&) {};
  std::function<void()> replayed = [] {};
};

// Public methods are thread-safe and never block, except Stop.
class RaftLoop final : public RaftAccess, private ReplicaIo {
 public:
  // Creates the loop, which all arguments must outlive. Call SetLogWriter before Start.
  RaftLoop(const RaftLoopOptions& options, std::unique_ptr<raft::Core> core,
           const store::LogSummary& log, Transport* transport, store::ApplyLoop* apply_loop,
           RaftLoopHooks hooks);
  ~RaftLoop() override;

  void SetLogWriter(wal::LogWriter* log_writer) { log_writer_ = log_writer; }
  // Starts to run on the thread of `event_loop`.
  void Start(rpc::EventLoop* event_loop);

  // Sets the feature level that all members have (store/records/command.h). While this node leads
  // it refuses writes that need a higher one. The level is 1 until the first call.
  void SetFeatureLevel(uint32_t level) { feature_level_ = level; }
  bool has_replayed() const override { return has_replayed_; }
  bool awaits_first_leader() const override { return awaits_first_leader_; }
  uint64_t leader_changes() const override { return status().leader_changes; }
  store::ClusterClock cluster_clock() const override { return status().clock; }

  // Transfers leadership to `target`, or to the most caught-up member if `target` is none. Calls
  // `done` on the raft thread: with OK once another node leads (the target, if one was named), with
  // ErrNotLeader if this node does not lead, or with an error if it took longer than an election
  // should.
  void TransferLeadership(NodeId target, std::function<void(Status)> done,
                          bool outranks_preference = true);
  void FollowPreferenceAgain();  // as in Replica

  // Changes the membership. `change` runs on the raft thread and computes the new configuration
  // from the current one. `done` is called there too: with the new configuration once it is
  // committed and applied on this node, or with an error. The error is ErrNotLeader if this node
  // does not lead, `change`'s or JudgeChange's error, or kOutcomeUnknown if the change may still happen.
  void ChangeMembers(ConfigChange change, ConfigDone done, ChangeTerms terms = {});

  // Deletes the log entries up to `index` (see raft::Core::CutLog).
  void CutLog(Index index);
  void SetHold(raft::Hold hold, Index needed);
  // Reports that the data for `snapshot`, from the leader `from` of `term`, is staged. `done` is
  // called on the raft thread and says whether the core accepts the snapshot. If not, the data may
  // be deleted.
  void OnSnapshotReady(NodeId from, Term term, raft::SnapshotMeta snapshot,
                       std::function<void(bool taken)> done);
  // Reports the result of sending a snapshot to `to` (see raft::Core::OnSnapshotSent).
  void OnSnapshotSent(NodeId to, Index last);

  // Pass input from the peer service, the log writer and the apply loop to the raft thread.
  void OnPeerBatch(NodeId from, peer::v1::FrameBatch&& batch);
  void OnStreamEnded(NodeId from);
  void OnAppended(raft::AppendSeq seq);
  void OnApplied(Index index);

  // Returns the status after the loop's last turn.
  RaftStatus status() const;
  // Returns what SetFeatureLevel has set.
  uint32_t feature_level() const override { return feature_level_; }
  Term term() const override { return Term(term_.load(std::memory_order_relaxed)); }
  // Returns whether this node knows a leader, which may be itself (Replica::has_leader).
  bool has_leader() const override { return has_leader_.load(std::memory_order_relaxed); }
  // Returns the judge's last verdict, or what LookForHang has found.
  Health health() const override {
    if (looks_at_hang_.load(std::memory_order_relaxed) < kLooksToBeSure)
      return health_.load(std::memory_order_relaxed);
    return {HealthState::kStuck, HealthCause::kLoopHangs};
  }
  // Lets other threads send clients away while the raft thread stands still, if there is another
  // member to go to. Returns whether health() has changed. Call it now and then, from one thread.
  bool LookForHang();
  // Returns health(), or kLoopHangs as soon as the raft thread stands still. Reads the clock.
  Health HealthFromOutside() const;
  size_t queue_depth() const { return mailbox_.size(); }
  // Returns the size of all entries passed to the apply thread since the start.
  uint64_t bytes_applied() const { return bytes_applied_.load(std::memory_order_relaxed); }
  // Returns whether this node is a voter in the configuration in force.
  bool votes() const { return votes_.load(std::memory_order_relaxed); }
  // Returns whether it is a voter or a standby there. Other learners refuse most calls.
  bool serves_clients() const override { return serves_clients_.load(std::memory_order_relaxed); }

  // Stops running, and fails all waiting requests with ErrStopped, or with kOutcomeUnknown for
  // writes that may be in a log. The event loop continues. Idempotent.
  void Stop();

 private:
  struct PeerInput {
    NodeId from;
    peer::v1::FrameBatch batch;
  };
  // Requests that a Task would have to allocate for have their own types, if they are frequent.
  using Task = std::function<void()>;
  using Mail = std::variant<ReplicaWrite, ReplicaRead, PeerInput, Task>;

  // Queues `mail` for the raft thread. Returns false and leaves `mail` untouched if the loop has
  // stopped. Thread-safe.
  bool Post(Mail&& mail);
  // Queues the news of an append or an apply, and wakes the loop only if it waits for that.
  void PostCompletion(Mail&& mail, const std::atomic<bool>& is_awaited);
  void Pass(ReplicaWrite&& write) override { mailbox_.TryPush(std::move(write)); }
  void Pass(ReplicaRead&& read) override;
  void Pass(ReplayWaiter&& waiter) override;
  void Wake() override;

  // These functions run on the raft thread.
  Clock::time_point TakeTurn();
  void Handle(Mail&& mail);
  void HandlePeer(PeerInput&& input);
  void PublishStatus();

  // These functions implement ReplicaIo, and run on the raft thread.
  void Send(const std::vector<raft::Message>& messages) override { transport_->Send(messages); }
  bool Forward(NodeId leader, Term bound_to, std::vector<std::string> commands) override;
  void RefuseForward(NodeId to, Term bound_to, const std::vector<uint64_t>& request_ids,
                     ForwardRefusal reason) override;
  void SendSnapshot(NodeId to, Term term, Index first_index) override {
    hooks_.snapshot_wanted(to, term, first_index);
  }
  void Append(raft::AppendTask task) override { log_writer_->Submit(std::move(task)); }
  void Apply(store::ApplyBatch batch) override;
  void Install(const raft::SnapshotMeta& snapshot) override;
  Index applied() const override { return apply_loop_->applied(); }
  uint64_t applied_time_ms() const override { return apply_loop_->time_ms(); }
  bool is_watched() const override { return apply_loop_->is_watched(); }
  WorkDelays SampleWork() override;
  void SendHealthNote(NodeId to, const HealthNote& note) override;
  void OnHealthChange(Health health) override;
  void OnBacklog(BacklogUpdate update) override { hooks_.backlog_changed(std::move(update)); }
  void OnReplayed() override;
  void OnRoleChange(const raft::RoleChange& change) override;
  void OnMembershipChange(const Membership& membership) override;
  void OnMembershipCommitted(const Membership& membership) override {
    hooks_.membership_committed(membership);
  }
  void OnRemoved() override { hooks_.removed(); }

  const RaftLoopOptions options_;
  Transport* const transport_;
  store::ApplyLoop* const apply_loop_;
  wal::LogWriter* log_writer_ = nullptr;
  const RaftLoopHooks hooks_;

  std::atomic<uint32_t> feature_level_{store::kOldestFeatureLevel};
  std::atomic<rpc::EventLoop*> event_loop_{nullptr};
  bool stopped_ = false;  // used by the owner's thread only
  Mailbox<Mail> mailbox_;
  std::atomic<uint64_t> term_{0};
  std::atomic<bool> has_leader_{false};
  std::atomic<bool> awaits_first_leader_{true};  // cleared only after has_leader_ is set
  std::atomic<bool> has_replayed_{false};
  std::atomic<Health> health_;
  std::atomic<Clock::time_point> verdict_expires_{Clock::time_point::max()};
  // One look is not enough: it may come right after the whole process was paused.
  static constexpr int kLooksToBeSure = 2;
  std::atomic<int> looks_at_hang_{0};
  std::atomic<bool> is_alone_{true};
  // Replica::AwaitsAppended and AwaitsApplied after the last turn.
  std::atomic<bool> awaits_appended_{true};
  std::atomic<bool> awaits_applied_{true};
  std::atomic<uint64_t> bytes_applied_{0};
  std::atomic<bool> votes_;  // atomic: requests may come before the start
  std::atomic<bool> serves_clients_;
  std::atomic<size_t> peer_batches_{0};
  std::atomic<uint64_t> peer_batches_dropped_{0};

  // Owned by the raft thread.
  uint64_t seen_budget_ = 0;
  Clock::time_point next_expiry_;
  Replica replica_;
  WorkSampler sampler_;
  std::vector<Mail> mail_;
  PortProbe probe_{[this](NodeId peer) { Post([this, peer] { replica_.OnPeerGone(peer); }); }};

  mutable std::mutex status_mutex_;
  RaftStatus status_;
};

}  // namespace raftkv::server
