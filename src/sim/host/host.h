// Runs raftkvd on one simulated machine: the real Starter, then a SimNode with the real Supervisor and
// MemberJobs. Like a service manager, it starts the process again whenever that ends.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/jobs/member_jobs.h"
#include "server/view/reply.h"
#include "sim/host/executor.h"
#include "sim/host/scheduler.h"
#include "sim/host/volume.h"
#include "sim/world.h"
#include "start/supervisor.h"

namespace raftkv::sim {

class Host final : private start::StartHost,
                   private start::Surroundings,
                   private start::RunningMember,
                   private server::LocalMember,
                   private NodeListener {
 public:
  // The machine is off at first.
  Host(World* world, int site, start::Flags first_flags);
  ~Host() override;

  const std::string& name() const { return name_; }
  const std::string& url() const { return flags.peer_urls.front(); }
  int site() const { return site_; }
  size_t position() const { return flags.id.value() - 1; }  // at its site
  // Grows when a process ends.
  uint64_t epoch() const { return epoch_; }
  // Returns whether the start has ended and the member runs.
  bool runs() const { return node.up(); }
  bool is_paused() const { return paused_until > world_->now(); }
  // Returns the history that the member runs in, or null if it does not run.
  Cluster* cluster() const { return runs() ? truth_->cluster : nullptr; }
  Scheduler& scheduler() const { return *process_->scheduler; }
  bool Suffers(sickness::Illness::Part part) const;
  // Returns whether the member runs, but waits because its backup is newer.
  bool IsBehindBackup() const;
  HistoryId history_id() const { return history().id; }

  // --- The process (host.cc). ---
  void SwitchOn();
  void SwitchOff();
  // Ends the process, and starts it again after `down_us`.
  void Crash(CrashKind kind, uint64_t down_us);
  // Runs something in the process at once. The process may have ended afterwards.
  void Do(const std::function<void()>& run);
  // Does that after a delay and after any pause, unless the process has ended by then.
  void Later(uint64_t delay_us, std::function<void()> run);
  // Returns how long it takes until the steady clock shows this time.
  uint64_t DelayUntil(uint64_t steady_us) const;
  void Send(Packet packet);

  // --- The volume (host_volume.cc). ---
  // Returns null if there is no database.
  Truth* truth() const { return truth_.get(); }
  bool HasFile(const char* file) const;
  // Reads the record without the effects that the product's reads have on the disk.
  start::StartRecord Record() const;
  // Returns whether the volume is marked as that of a removed member, other than by a recovery.
  bool IsRemoved() const;
  Volume CopyVolume() const;
  // Switches the machine off, and returns the volume that it had.
  Volume Mount(const Volume& volume);
  // Flips a bit in a table, and lets a client list all keys. Does nothing unless the member runs.
  void DamageTable();
  // Leaves a database that can't be opened, and the machine off.
  void BreakDatabase();

  // --- These do what raftkvctl does. ---
  void LeaveRequest(const start::RecoverRequest& request);
  void WithdrawRequest(uint64_t id);
  std::optional<start::RecoverResponse> ResponseTo(uint64_t id) const;
  // These two are the shortcuts that ask no question, and also work on a machine that is off.
  void RequestRecovery(bool keeps_revisions, bool ignores_better_survivors);
  void ChooseRollback(start::RecoverRequest::Kind choice);
  void MemberHeal(Host* other);
  void TransferLeadership(NodeId to) override;
  void Defragment();
  bool is_defragmenting() const { return runs() && process_->is_defragmenting; }

  start::Flags flags;  // for the next start
  SimNode node;
  int64_t clock_ahead_us = 0;
  uint64_t clock_set_back_at = 0;  // these two are from World::NewId
  uint64_t clock_set_forward_at = 0;
  uint64_t paused_until = 0;
  uint64_t runs_since = 0;
  uint64_t slow_until = 0;       // the time until which its disk is slow
  bool is_cut_off = false;       // from all other machines, but not from clients or the backup
  bool disk_failed = false;      // an operation has failed since the start
  bool is_at_risk = false;       // it is one of the minority whose disks may lose synced data
  bool may_begin_empty = false;  // an operator has said so
  uint64_t ends_by_damage = 0;

 private:
  struct Process {
    Process(World* world, Host* host) : executor(world, host) {}

    SimExecutor executor;
    std::unique_ptr<server::Lane> main =
        executor.NewLane("main");  // runs the Starter and the Supervisor
    std::unique_ptr<server::Lane> admin = executor.NewLane("admin");
    std::shared_ptr<start::Started> started;
    server::MemberIdentity identity;
    server::ServerOptions options;
    std::unique_ptr<Scheduler> scheduler;
    std::unique_ptr<start::Supervisor> supervisor;
    std::unique_ptr<server::MemberJobs> jobs;
    std::unique_ptr<wal::FirstStart> first_start;
    const wal::FirstStart* founder = nullptr;  // answers other founders
    start::Desk* desk = nullptr;               // set while a start listens
    std::string end_reason;
    std::string traced_decision;
    std::map<NodeId, Host*> contacts;
    std::map<NodeId, uint64_t> refused_until;
    uint64_t snapshots_under_way = 0;
    uint64_t snapshots_delivered = 0;
    bool lacks_acknowledged = false;
    bool is_defragmenting = false;
  };
  template <typename T>
  using Respond = std::function<void(T)>;

  // host.cc
  void BootAfter(uint64_t delay_us);
  void CrashInStart(uint64_t percent, uint64_t changes_max);
  void RunProcess();
  Status Start();
  Status RunMember();
  void Sleep(int64_t ms);
  void AfterRun();
  bool HasDiskFault() const;
  void OnEnded(const std::string& failure);
  void EndProcess(CrashKind kind);
  void NoticeDatabase();
  // Calls `write`, which changes the operator's files in the data directory.
  void WriteAsOperator(const std::function<Status()>& write);

  // host_calls.cc: calls between machines.
  // Runs `serve` in the other machine's process. The result is `refused` if there is none, and never
  // comes if a link is cut.
  template <typename T>
  server::Reply<T> Call(Host* other, T refused, std::function<void(Respond<T>)> serve);
  Status CheckCaller(const start::Standing& caller);
  start::Standing AsCaller() const { return {.member = id(), .history = history()}; }
  Host* Connect(NodeId to);
  void SendSnapshot(NodeId to);
  void RequireUnlessDamaged(const Status& snapshot) const;
  // Returns the snapshot's id, followed by its chunks.
  StatusOr<std::vector<std::string>> MakeSnapshot() const;
  StatusOr<Index> TakeSnapshot(NodeId from, Term term, const std::vector<std::string>& chunks);
  StatusOr<std::vector<start::Peer>> Ask(const start::Questions& questions) override;
  void AnswerFounder(const Host& asker, NodeId meant, start::Peer* peer);
  void AnswerQuestions(Host* asker, const start::Questions& questions,
                       const Respond<start::Peer>& respond);
  std::vector<start::ClusterMember> ListMembers() const;
  Status AskToHeal(const start::Peer& cluster, const start::HealCall& call) override;
  void AnswerHeal(const start::HealCall& call, const Respond<Status>& respond);
  StatusOr<server::HashKvAnswer> AskHash(NodeId member, uint64_t revision,
                                         const ShouldStop&) override;

  // host_views.cc: what the Starter and the Supervisor see.
  StatusOr<std::optional<start::Flags>> ClaimDirectory() override;
  Status ConvertEtcdData() override { return {Code::kUnimplemented, "etcd is not simulated"}; }
  start::Flags AssumeMembers(const std::vector<start::ClusterMember>& members) override;
  Status Listen(const wal::FirstStart* record, start::Desk* desk) override;
  start::Urls DiscoverPeers() override { return {}; }
  StatusOr<std::vector<backup::Series>> ListBackups(int64_t, bool) override;
  StatusOr<backup::Place*> ReachBackup() override;
  StatusOr<std::vector<backup::Series>> ReadBackupEnds(ClusterId of, int64_t) override;
  void OnDecision(const start::Decision& decision) override;
  int64_t WallMs() override { return process_->executor.WallMs(); }
  int64_t SteadyMs() override { return static_cast<int64_t>(node.clock().steady / kMillisecond); }
  uint64_t Random() override { return world_->rng.Next() | 1; }
  start::MemberView View() const override;
  bool ConfirmMajority() override;
  void SetHold(raft::Hold hold, Index needed) override;
  void Withhold(start::Wait reason) override;
  Status Admit(const start::Urls& peer_urls, NodeId old, NodeId fresh) override;

  // host_views.cc: what the jobs see.
  const server::MemberIdentity& identity() const override { return process_->identity; }
  const datadir::Directory& data() const override { return process_->started->data; }
  server::ReplicaStatus status() const override { return node.status(); }
  Term leads_in() const override { return node.leads() ? node.core().term() : Term(); }
  uint64_t bytes_applied() const override { return node.bytes_applied(); }
  uint32_t feature_level() const override { return node.feature_level(); }
  void SetFeatureLevel(uint32_t level) override { node.SetFeatureLevel(level); }
  // The file system stops telling this once it was full, to keep RocksDB from starting a thread.
  StatusOr<uint64_t> FreeBytes() const override { return node.disk().free_bytes(); }
  void LimitWrites(uint64_t) override {}  // Simulated clients stay below the lowest limit.
  void CutLog(Index index) override;
  void ReadBarrier(Done done) override;
  void Propose(store::CommandType type, const std::string& body, Term only_in, Done done) override;
  void CheckAlarm(const std::string& body) const;
  server::MemberProgress progress() const override;
  void LimitCompaction(std::function<bool()> has_room) override {
    node.LimitCompaction(std::move(has_room));
  }
  void SendNotes(NodeId to, const peer::v1::Notes& notes) override { Send({id(), to, notes}); }

  void OnRoleChange(const raft::RoleChange& change) override {
    process_->jobs->OnRoleChange(change);
  }
  void OnBatchApplied() override { process_->jobs->OnApplied(); }
  void OnNotes(NodeId from, const peer::v1::Notes& notes) override {
    process_->jobs->OnNotes(from, notes);
  }
  WorkDelays SampleWork() override { return scheduler().SampleWork(); }

  World* const world_;
  const int site_;
  const std::string name_;
  uint64_t clock_percent_ = 100;  // how long the steady clock takes for a given time
  uint64_t epoch_ = 0;
  std::unique_ptr<Process> process_;

  // By the database's folder. A power cut may bring back one that was set aside.
  std::map<InodePtr, std::shared_ptr<Truth>> truths_;
  InodePtr database_;
  std::shared_ptr<Truth> truth_;
  std::vector<const Cluster*> witnesses_;  // as in HistoryJudge::OnSetAside
};

}  // namespace raftkv::sim
