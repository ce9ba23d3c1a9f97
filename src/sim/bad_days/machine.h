// Runs raftkvd on one simulated machine: the real Starter, then a SimNode with the real Supervisor and
// Shipper. Like a service manager, it starts the process again whenever that ends.
//
// It stands in for the code of src/server that connects these parts, so that code is not tested here.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "backup/shipper.h"
#include "sim/bad_days/day.h"
#include "sim/machine/coroutine.h"
#include "sim/node/node.h"
#include "start/supervisor.h"

namespace raftkv::sim::bad_days {

// Holds a data directory that is not mounted.
struct Volume {
  SimDisk::Copy files;
  Truth truth;
};

class Machine final : private start::StartHost,
                      private start::Surroundings,
                      private start::RunningMember,
                      private backup::ShipperSource,
                      private NodeObserver {
 public:
  // `site` tells a cluster from its twin. The machine is off at first.
  Machine(Day* day, int site, start::Flags first_flags, const NodeOptions& options);
  ~Machine() override;

  const std::string& name() const { return name_; }
  const std::string& url() const { return flags.peer_urls.front(); }
  const SimNode& node() const { return node_; }
  // Returns whether the start has ended and the member runs.
  bool runs() const { return node_.up(); }
  bool leads() const { return runs() && node_.core().role() == raft::Role::kLeader; }
  // Returns null if there is no database.
  const Truth* truth() const { return truth_.get(); }
  bool HasFile(const char* file) const;
  // Returns whether the volume is marked as that of a removed member, other than by a recovery.
  bool IsRemoved() const;
  // These three need a member that runs.
  ClusterHistory history() const override { return process_->started->standing.history; }
  WriteNumber LastApplied() const;
  // Throws Violation unless the store has exactly the writes that the judge expects.
  void CheckKeys();

  void SwitchOn();
  void SwitchOff();
  // Kills the process or cuts the power after so many changes to the disk.
  void CrashAfter(uint64_t changes) { node_.disk().KillAfter(changes); }
  Volume CopyVolume() const;
  // Switches the machine off, and returns the volume that it had.
  Volume Mount(const Volume& volume);
  // Flips a bit in a table, and lets a client list all keys. Does nothing unless the member runs.
  void DamageTable();
  // Leaves a database that can't be opened, and the machine off.
  void BreakDatabase();

  // These do what a client, `raftkvctl recover`, `member heal` and `move-leader` do.
  void Put();
  void RequestRecovery(const datadir::RecoverRequest& request);
  void MemberHeal(Machine* other);
  void TransferLeadership(NodeId to) override;

  start::Flags flags;  // for the next start
  int64_t clock_ahead_us = 0;
  bool is_cut_off = false;  // from all other machines, but not from clients or the backup
  uint64_t ends_by_damage = 0;
  uint64_t acknowledged_at = 0;  // when a client's write last succeeded here

 private:
  // Unwinds the thread of a process that has ended.
  struct Killed {};

  struct Process {
    // Runs the Starter and then the Supervisor, which both wait for the network.
    std::unique_ptr<Coroutine> thread;
    uint64_t waits = 0;  // so that the timeout of one wait does not end the next
    std::shared_ptr<start::Started> started;
    std::unique_ptr<start::Supervisor> supervisor;
    std::unique_ptr<backup::Shipper> shipper;
    const wal::FirstStart* founder = nullptr;
    std::string end_reason;
    std::string traced_decision;
    bool has_work_scheduled = false;
    uint64_t wake_at = UINT64_MAX;
    std::map<NodeId, Machine*> contacts;
    std::map<NodeId, uint64_t> refused_until;
    std::vector<Entry> unsynced;
    bool has_published = false;
    Term led_term;
    store::ClockNote term_start;
  };

  // machine.cc: the process.
  void Boot();
  void RunProcess();
  Status Start();
  void EndProcess(CrashKind kind);
  CrashKind DrawCrash();
  void SetClocks();
  // Runs something in the process, passes on its output, and notices if it has ended.
  void Do(const std::function<void()>& run);
  // Does that after a delay, unless the process has ended by then.
  void Later(uint64_t delay_us, std::function<void()> run);
  void Collect();
  void Work();
  // The process's thread calls Wait. That returns after the time, or once the function that Waker has
  // returned before is called.
  void Wait(uint64_t timeout_us);
  std::function<void()> Waker();

  StatusOr<std::optional<start::Flags>> ClaimDirectory() override { return std::optional(flags); }
  Status ConvertEtcdData() override { return {Code::kUnimplemented, "etcd is not simulated"}; }
  Status AnswerFounders(const wal::FirstStart* record) override;
  start::Urls DiscoverPeers() override { return {}; }
  int64_t WallMs() override { return static_cast<int64_t>(node_.clock().micros / kMillisecond); }
  int64_t SteadyMs() override { return static_cast<int64_t>(day_->now() / kMillisecond); }
  uint64_t Random() override { return day_->rng.Next() | 1; }
  start::MemberView View() const override;
  bool ConfirmMajority() override;

  // machine_data.cc: the volume, and what the judge learns of it.
  void NoticeDatabase();
  void NoticeRestore();
  StatusOr<etcdserverpb::RangeResponse> ListKeys() const;
  void OnRecovered(const SimNode&, const wal::RecoveredLog&, const store::AppliedRecord&) override;
  void OnWriting(const SimNode&, const std::vector<raft::AppendTask>& tasks) override;
  void OnSynced(const SimNode&, const Status& durable) override;
  void OnApplied(const SimNode&, const Entry& entry, const store::ApplyResult&) override;
  void OnInstalled(const SimNode&, const store::AppliedRecord& applied) override;

  // machine_calls.cc: calls between machines.
  bool Reaches(const Machine& other) const { return !is_cut_off && !other.is_cut_off; }
  Status CheckCaller(const start::Standing& caller);
  Machine* Connect(NodeId to);
  void Send(Packet packet);
  void SendSnapshot(NodeId to);
  StatusOr<std::vector<start::Peer>> Ask(const start::Questions& questions) override;
  void AnswerFounder(const Machine& asker, NodeId meant, start::Peer* peer);
  void AnswerQuestions(Machine* asker, const start::Questions& questions,
                       const std::function<void(const start::Peer&)>& done);
  std::vector<start::ClusterMember> ListMembers() const;
  Status AskToHeal(const start::Peer& cluster, const start::HealCall& call) override;
  void AnswerHeal(const Machine* asker, const start::HealCall& call,
                  const std::function<void(Status)>& done);

  // machine_upkeep.cc: periodic jobs.
  void KeepUp();
  void Publish(const std::string& clock_note);
  std::optional<uint64_t> ClusterMs() const;
  void Lead();
  Status BackUp(uint64_t clock_ms);
  StatusOr<std::string> CopyState();
  StatusOr<std::vector<std::string>> ListBackups() override;
  StatusOr<backup::Place*> ReachBackup() override { return &day_->place; }
  void OnDecision(const start::Decision& decision) override;
  const raft::LogReader& log() const override {
    return *process_->started->data.recovered.log_store;
  }
  Index log_first() const override { return node_.core().first_index(); }
  store::Calendar calendar() const override { return node_.store().calendar(); }
  Membership membership() const override { return node_.core().membership(); }

  Day* const day_;
  const int site_;
  const std::string name_;
  const store::EngineOptions engine_;
  SimNode node_;
  uint64_t epoch_ = 0;  // grows when a process ends, which cancels what it has scheduled
  std::unique_ptr<Process> process_;

  // By the database's folder. A power cut may bring back one that was set aside.
  std::map<InodePtr, std::shared_ptr<Truth>> truths_;
  InodePtr database_;
  std::shared_ptr<Truth> truth_;
  std::vector<std::shared_ptr<Truth>> witnesses_;  // as in Judge::OnSetAside
};

}  // namespace raftkv::sim::bad_days
