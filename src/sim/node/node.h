// Runs a node of the simulated cluster. The node consists of the real replica, log, store,
// engine and services, and of simple code in place of the threads that normally connect them.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "common/rng.h"
#include "datadir/open.h"
#include "datadir/recovery.h"
#include "raft.pb.h"
#include "raft/core.h"
#include "server/replica/replica.h"
#include "sim/machine/disk.h"
#include "sim/machine/env.h"
#include "sim/node/services.h"
#include "store/kv_store.h"
#include "wal/commit_note.h"

namespace raftkv::sim {

// Holds the settings that all nodes of a run share.
struct NodeOptions {
  store::EngineOptions engine;  // except path and env
  raft::Options raft;           // except the id
  server::ReplicaOptions replica;
  server::WatchHubOptions watch;
  server::LeaseMemberOptions lease;
  server::ScanLimits scans;
  server::RequestLimits requests;
  uint64_t memory_bytes = kUsualMachineBytes;
  uint64_t clients = 1;  // among which the connections are divided, for their shares
  std::optional<store::KeyCountLimits> counts;  // none: the product's
  store::LiveIndexLimits live;                  // used only with `counts`
  store::SliceLimits slices;                    // used only with `counts`
  uint64_t request_timeout_us = 2'500'000;
  uint32_t page_bytes = 4096;
  uint64_t wal_fill_bytes = 0;  // zeros written ahead in the WAL
  bool lazy_output = false;     // gives the core several inputs before carrying out its output
  // For sim/timed: leaves nothing to chance, and carries out the core's output only in Wake.
  bool is_timed = false;
};

// These structs hold the messages between nodes.
struct ForwardedWrites {
  Term bound_to;
  std::vector<std::string> commands;
};
struct RefusedWrites {
  Term bound_to;
  std::vector<uint64_t> request_ids;
  server::ForwardRefusal reason = server::ForwardRefusal::kNotLeader;
};
struct Packet {
  NodeId from;
  NodeId to;
  std::variant<raft::Message, ForwardedWrites, RefusedWrites, peer::v1::Frame, server::HealthNote,
               peer::v1::Notes>
      body;

  // Returns null unless it is such a message.
  const raft::AppendRequest* append() const {
    const auto* message = std::get_if<raft::Message>(&body);
    return message != nullptr ? std::get_if<raft::AppendRequest>(&message->body) : nullptr;
  }
};

class SimNode;

// Observes what a node does, and may throw (sim/judges/checker.h).
class NodeObserver {
 public:
  virtual ~NodeObserver() = default;
  // Reports the state that the node has read from its disk at its start.
  virtual void OnRecovered(const SimNode&, const wal::RecoveredLog&, const store::AppliedRecord&) {}
  // OnWriting reports that the log writer, or a starting node, is about to write these tasks.
  // OnSynced reports that they have been synced.
  virtual void OnWriting(const SimNode&, const std::vector<raft::AppendTask>&) {}
  virtual void OnSynced(const SimNode&, const Status& /*durable*/) {}
  // Reports the id that the node has given to the command of a client's request.
  virtual void OnCommand(uint64_t /*id*/, uint64_t /*request*/) {}
  virtual void OnOutput(const SimNode&, const raft::Output&) {}
  virtual void OnSend(const SimNode&, const raft::Message&) {}
  virtual void OnApplied(const SimNode&, const Entry&, const store::ApplyResult&) {}
  // Reports that the process ended while it applied these. A sliced batch may be durable nevertheless.
  virtual void OnInterrupted(const SimNode&, const std::vector<Entry>&,
                             const std::vector<store::ApplyResult>&) {}
  virtual void OnInstalled(const SimNode&, const store::AppliedRecord&) {}
  // A write was applied after a later one of its connection.
  virtual void OnOvertaken(const SimNode&, uint64_t /*request*/) {}
  virtual void AfterInput(const SimNode&) {}
};

// Connects a node to the rest of its process.
class NodeListener {
 public:
  virtual ~NodeListener() = default;
  virtual void OnRoleChange(const raft::RoleChange&) {}
  virtual void OnBatchApplied() {}
  virtual void OnNotes(NodeId /*from*/, const peer::v1::Notes&) {}
  virtual WorkDelays SampleWork() { return {}; }
};

// Signals that the process ended because its disk failed, which is the correct reaction.
class DiskFailed : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

// Every method that runs the node may throw DiskFailed or ProcessEnd. The caller must then call
// Crash.
//
// This class replaces the mailboxes and threads of RaftLoop, LogWriter and ApplyLoop. So the simulator
// does not test these.
class SimNode : private server::ReplicaIo {
 public:
  static constexpr ClusterId kCluster{1};
  static constexpr char kDirectory[] = "/node";
  static constexpr char kDatabase[] = "/node/db";
  static constexpr char kFence[] = "/node/fence";
  static constexpr char kFirstStart[] = "/node/first-start";

  SimNode(NodeId id, const NodeOptions& options, uint64_t seed);
  ~SimNode() override;

  NodeId id() const { return id_; }
  // Returns "node 3", for messages. Long ids are shortened.
  std::string name() const { return "node " + std::to_string(id_.value() % 100'000); }
  bool up() const { return process_ != nullptr; }
  // Returns the members whose removal this node has seen committed.
  const std::set<NodeId>& removed_members() const { return process_->removed_members; }
  SimEnv* env() { return &env_; }
  server::ReplicaStatus status() const { return process_->replica->status(); }
  SimDisk& disk() { return disk_; }
  const SimDisk& disk() const { return disk_; }
  SimClock& clock() { return clock_; }
  const SimClock& clock() const { return clock_; }
  const raft::Core& core() const { return process_->replica->core(); }
  const store::KvStore& store() const { return *process_->recovered.kv_store; }
  // Returns whether a real node would let clients in.
  bool serves() const { return process_->replica->has_replayed(); }
  server::Health health() const { return process_->replica->health(); }
  bool leads() const { return up() && core().role() == raft::Role::kLeader; }
  store::Engine* engine() const { return process_->engine.get(); }
  uint64_t bytes_applied() const { return process_->bytes_applied; }
  uint32_t feature_level() const override { return process_->feature_level; }
  void SetFeatureLevel(uint32_t level) { process_->feature_level = level; }
  // Counts the events that may have destroyed what was written, but not synced.
  uint64_t unsynced_losses() const { return unsynced_losses_; }
  void SetUnsyncedLosses(uint64_t count) { unsynced_losses_ = count; }
  const NodeOptions& options() const { return options_; }
  // Reads entries of the log as it is on disk.
  Status ReadLog(Index from, Index to, std::vector<Entry>* out) const;
  // Returns a hash of the session limits and of every record of the applied state, except versions
  // of keys, because nodes delete old versions at different times.
  StatusOr<uint32_t> HashRecords() const;

  // Takes over a directory that the caller has opened, and its id. Call StartRaft next.
  Status Open(std::shared_ptr<datadir::Directory> directory, NodeObserver* observer,
              NodeListener* listener);
  void StartRaft() { process_->replica->Start(SteadyNow()); }

  // Crashes the node by a power loss or by killing the process. The node is down afterwards.
  void Crash(CrashKind kind);

  // Runs the raft thread's work when only time has passed, without any input.
  void Wake();
  // Returns when Wake must be called at the latest, in microseconds on the node's steady clock.
  uint64_t wake_at() const;
  void Receive(Packet packet);
  // Leaves work for the next Wake. Unlike the other inputs, it may be called from within the node.
  void Post(std::function<void(server::Replica&)> work) {
    process_->mail.push_back(std::move(work));
  }
  NodeObserver& observer() { return *observer_; }
  // Returns when a request that begins now times out.
  server::Replica::Time Deadline() const;
  // These two are as in server::Succession.
  bool OnStreamEnded(NodeId peer) { return process_->replica->OnStreamEnded(peer); }
  void OnPeerGone(NodeId peer) { process_->replica->OnPeerGone(peer); }
  // Counts over all runs of the node's process.
  AdmissionCounts admission_counts() const;

  // These are as in FrontEnd.
  void Call(ClientCall call);
  void ReadKey(uint64_t request, std::string key);
  void RenewLease(uint64_t request, int64_t id);
  // Replicates an encoded command that no service has made. Its answer has a status and a revision.
  void Write(uint64_t request, std::string command);
  // Calls `ready` with OK once the node has applied all that was committed before this call.
  void ReadBarrier(std::function<void(Status)> ready);
  void ChangeMembers(server::ConfigChange change, server::ConfigDone done,
                     server::ChangeTerms terms = {});
  void TransferLeadership(NodeId to);
  // Returns whether the removal of this member is committed. Its process must then end for good.
  bool is_removed() const { return process_->is_removed; }

  // Does the log writer's work: writes everything that waits as one batch, with one sync.
  bool HasLogWork() const { return !process_->log_queue.empty(); }
  // Returns whether WriteLog would remove entries from the log's end, because of a snapshot or
  // because another leader overwrites them.
  bool HasRemovalWork() const;
  void WriteLog();
  bool HasLeftovers() const { return process_->recovered.log_store->HasLeftovers(); }
  void DeleteLeftovers();
  // BeginApply does a part of the apply thread's work, and returns its size: the bytes, plus
  // kBytesPerChange for each entry and each changed key. Nobody hears of it before EndApply.
  static constexpr uint64_t kBytesPerChange = 150;
  bool HasApplyWork() const { return !process_->apply_queue.empty(); }
  uint64_t BeginApply();
  void EndApply();
  void ApplySome();  // both at once
  // These remove old versions of keys, as store::ApplyLoop does.
  void LimitCompaction(std::function<bool()> has_room) { process_->has_room = std::move(has_room); }
  bool HasCompactionWork() const;
  void CompactSome(size_t versions) { process_->recovered.kv_store->CompactStep(versions); }
  // Report tells the core, at a later time, what WriteLog and ApplySome have done.
  bool HasReports() const { return process_->appended || process_->applied_report; }
  void Report();
  void ReportApplied();
  bool HasBackgroundWork() const { return env_.HasWork(); }
  void RunBackgroundWork();
  MemoryBudget& memory() { return process_->memory; }
  Services& services() { return *process_->services; }

  void FlushKv();

  // Reads all keys while a table can't be read (bad_table.h). Returns false if there is no such
  // table yet.
  bool ReadBesideBadTable(uint64_t pick);

  std::vector<Packet> TakeOutbox() { return std::exchange(process_->outbox, {}); }
  std::vector<Answer> TakeAnswers();
  std::vector<NodeId> TakeSnapshotsWanted() {
    return std::exchange(process_->snapshots_wanted, {});
  }

 private:
  struct Switch {
    uint64_t staged = 0;
    Index index;
  };
  struct Process {
    std::shared_ptr<datadir::Directory> directory;
    std::unique_ptr<store::Engine>& engine = directory->engine;
    datadir::Recovered& recovered = directory->recovered;
    wal::CommitNote commit_note;
    // The process holds just what its clients are counted with.
    MemoryBudget memory{kUsualMachineBytes, 0,
                        [this] { return memory.used(MemoryBudget::kClients); }};
    std::unique_ptr<server::Replica> replica;
    std::deque<raft::AppendTask> log_queue;
    std::deque<std::variant<store::ApplyBatch, Switch>> apply_queue;
    std::optional<raft::AppendSeq> appended;
    std::optional<Index> applied_report;
    std::vector<Packet> outbox;
    std::vector<NodeId> snapshots_wanted;
    std::deque<std::function<void(server::Replica&)>> mail;
    std::vector<std::pair<store::ApplyCallback, store::ApplyResult>> unreported;
    store::AppliedRecord applied;  // as of the last EndApply
    std::function<bool()> has_room;
    std::set<NodeId> removed_members;
    uint64_t bytes_applied = 0;
    uint32_t feature_level = store::kFeatureLevel;
    bool is_removed = false;
    std::unique_ptr<Services> services;
  };

  Status Recover(Process* process);
  // Checks that every WAL file that a start would need is durable, and its name too.
  Status CheckLogIsDurable(store::Engine* engine) const;
  // Runs after each input to the replica.
  void AfterInput();
  void Work();
  void TakeMail();
  void AfterCall();
  void EndProcess();
  server::Replica::Time SteadyNow() const;
  uint64_t ApplyEntries(store::ApplyBatch batch);

  // ReplicaIo
  void Send(const std::vector<raft::Message>& messages) override;
  bool Forward(NodeId leader, Term bound_to, std::vector<std::string> commands) override;
  void RefuseForward(NodeId to, Term bound_to, const std::vector<uint64_t>& request_ids,
                     server::ForwardRefusal reason) override;
  void SendSnapshot(NodeId to, Term, Index) override { process_->snapshots_wanted.push_back(to); }
  void Append(raft::AppendTask task) override { process_->log_queue.push_back(std::move(task)); }
  void Apply(store::ApplyBatch batch) override {
    for (const Entry& entry : batch.entries) process_->bytes_applied += entry.bytes().size();
    process_->apply_queue.push_back(std::move(batch));
  }
  void Install(const raft::SnapshotMeta& snapshot) override {
    process_->apply_queue.push_back(Switch{snapshot.id, snapshot.last.index});
  }
  Index applied() const override { return process_->applied.position.index; }
  bool is_watched() const override { return store().is_observed(); }
  uint64_t applied_time_ms() const override { return process_->applied.time_ms; }
  void OnRoleChange(const raft::RoleChange& change) override {
    services().OnRoleChange(change);
    listener_->OnRoleChange(change);
  }
  void OnBacklog(server::BacklogUpdate update) override {
    services().leases().OnBacklog(std::move(update));
  }
  void OnHealthChange(server::Health health) override { services().OnHealthChange(health); }
  WorkDelays SampleWork() override { return listener_->SampleWork(); }
  void SendHealthNote(NodeId to, const server::HealthNote& note) override {
    process_->outbox.push_back({id_, to, note});
  }
  void OnMembershipChange(const Membership&) override {}
  void OnMembershipCommitted(const Membership& membership) override {
    process_->removed_members.insert(membership.removed.begin(), membership.removed.end());
  }
  void OnRemoved() override { process_->is_removed = true; }
  void OnOutput(const raft::Output& output) override { observer_->OnOutput(*this, output); }

  static void OrFail(const Status& status);

  NodeId id_;
  const NodeOptions options_;
  NodeObserver* observer_ = nullptr;
  NodeListener* listener_ = nullptr;
  Rng rng_;
  SimClock clock_;
  SimDisk disk_;
  SimEnv env_;
  uint64_t unsynced_losses_ = 0;
  AdmissionCounts ended_counts_;  // of earlier processes
  std::unique_ptr<Process> process_;
};

}  // namespace raftkv::sim
