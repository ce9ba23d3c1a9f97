// Watches all nodes and their disks from outside, and throws when a promise is broken.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <stdexcept>
#include <string>
#include <vector>

#include "sim/judges/key_history.h"
#include "sim/judges/rights_model.h"
#include "sim/node/node.h"

namespace raftkv::sim {

// Signals that a safety promise was broken; what() says which.
class Violation : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

// Signals that the cluster did not work when it had to.
class Stuck : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};
// Signals that a node ended or refused to start, although its disk was intact.
class Crashed : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

// Keeps a copy of a node's durable log and hard state outside the simulated disk. Every successful
// sync is repeated here. A starting node must find exactly this state, possibly with the one batch
// that was being written.
struct Shadow {
  HardState hard;
  LogPosition before_first;
  std::vector<Term> terms;  // the terms of the entries after before_first

  Index last() const { return before_first.index + terms.size(); }
  LogPosition end() const { return {last(), terms.empty() ? before_first.term : terms.back()}; }
  static Shadow Of(const wal::RecoveredLog& log);
  bool Holds(LogPosition position) const;
  void CarryOut(const raft::AppendTask& task);
  std::string ToString() const;
  bool operator==(const Shadow&) const = default;
};

// Describes a client's operation that was answered successfully.
struct Finished {
  bool is_read = false;
  std::string key;
  std::optional<std::string> value;  // written (none: deleted) or read (none: no such key)
  int64_t floor = 0;                 // the highest revision in any answer before it began
  int64_t revision = 0;
  uint64_t node = 0;
};

// Judges one cluster history. Counts majorities with its own code, so that it can find mistakes in the core's.
class Checker : public NodeObserver {
 public:
  // Creates a checker. `first` is the configuration with which the nodes are bootstrapped.
  explicit Checker(const Membership& first);
  // These two continue `parent`, before the first node of the new history starts (checker_branches.cc).
  // After a recovery, the revision must exceed the parent's if it `is_raised`.
  void ContinueRecovered(const Checker& parent, NodeId survivor, const datadir::Recovered& found,
                         bool is_raised);
  void ContinueRestored(const Checker& parent, Index index, const store::AppliedRecord& applied);

  void OnRecovered(const SimNode& node, const wal::RecoveredLog& log,
                   const store::AppliedRecord& applied) override;
  void OnWriting(const SimNode& node, const std::vector<raft::AppendTask>& tasks) override;
  void OnSynced(const SimNode& node, const Status& durable) override;
  void OnOutput(const SimNode& node, const raft::Output& output) override;
  void OnSend(const SimNode& node, const raft::Message& message) override;
  void OnApplied(const SimNode& node, const Entry& entry,
                 const store::ApplyResult& result) override;
  void OnInterrupted(const SimNode& node, const std::vector<Entry>& entries,
                     const std::vector<store::ApplyResult>& results) override;
  void OnInstalled(const SimNode& node, const store::AppliedRecord& applied) override;
  void OnCommand(uint64_t id, uint64_t request) override { requests_[id] = request; }
  void OnOvertaken(const SimNode& node, uint64_t request) override;
  void AfterInput(const SimNode& node) override;

  // Takes the results of an interrupted batch, if a start shows that the member had applied it.
  void SettleInterrupted(const SimNode& node, NodeId member, LogPosition applied);
  // Reports that the node's disk no longer holds what was synced. The node must keep its promises
  // nevertheless.
  void OnDamaged(NodeId node);
  // Reports that `value` must never be applied, because a client was told that the write had failed
  // for good.
  void NeverApplied(const std::string& value);
  // Checks linearizability exactly. The log gives the one order of all writes, so a read must
  // return the value at its revision. And no operation may have a revision below one that was
  // answered before the operation began.
  void OnFinished(const Finished& operation);
  // These check that the node's data is the result of applying the log, and that the log on its
  // disk is the committed log.
  void CheckState(const SimNode& node) const;
  void CheckLog(const SimNode& node) const;
  // Compares hashes of the live keys, and of all records except versions of keys (sessions,
  // members, alarms), with those of another node at the same log position.
  void CompareHash(const SimNode& node);

  const KeyHistory& history() const { return history_; }
  std::vector<int64_t> TakeEndedLeases() { return history_.TakeEndedLeases(); }
  Index committed() const { return Index(ghost_.size()); }
  // Returns whether the committed log has exactly this entry.
  bool IsCommitted(const Entry& entry) const;
  // Returns the last committed command up to `index`, or none.
  Index LastCommand(Index index) const;
  // Returns the clients' committed writes by their request ids, with those of earlier histories.
  const std::map<uint64_t, LogPosition>& writes() const { return writes_; }
  // Returns the highest of those ids up to `index`, or 0.
  uint64_t LastWrite(Index index) const;
  const Shadow& SyncedLog(NodeId node) { return shadows_[node]; }
  uint64_t acknowledged() const { return acknowledged_; }
  uint64_t hashes_compared() const { return hashes_compared_; }
  uint64_t leaders() const { return leaders_.size(); }

 private:
  struct GhostEntry {
    Term term;
    EntryKind kind = EntryKind::kNoop;
    std::string bytes;
    std::optional<store::ApplyResult> result;
  };

  // Holds what a node's clients could last see.
  struct Served {
    int64_t revision = 0;
    uint64_t unsynced_losses = 0;
    uint64_t started_us = 0;
  };

  void TakeStateAt(const Checker& parent, Index index);
  void CheckServed(const SimNode& node);
  [[noreturn]] void Fail(const SimNode& node, const std::string& what) const;
  void CheckHardState(const SimNode& node, const HardState& before, const HardState& after) const;
  void CheckTruncation(const SimNode& node, const raft::AppendTask& task) const;
  void MatchLogs(const SimNode& node, const raft::AppendTask& task);
  void CheckLeader(const SimNode& node);
  void CheckConfig(const SimNode& node) const;
  void Learn(const SimNode& node, const Entry& entry);
  void CheckTime(const SimNode& node, const Entry& entry);
  void CheckRights(const SimNode& node, const Entry& entry, const store::ApplyResult& result);
  void CheckStoredByQuorum(const SimNode& node, LogPosition position) const;
  void CheckOverlap(const SimNode& node, const Membership& membership);

  std::map<NodeId, Served> served_;
  std::map<NodeId, Shadow> shadows_;
  std::map<NodeId, std::vector<Shadow>> promised_;  // each node's shadows before disk damage
  std::map<NodeId, std::vector<raft::AppendTask>> writing_;
  std::vector<GhostEntry> ghost_;             // the committed log
  Index stored_;                              // the last index found on a majority's disks
  std::map<Term, LogPosition> committed_in_;  // the last entry that the term's leader committed
  std::map<Term, NodeId> leaders_;
  std::map<std::pair<NodeId, Term>, NodeId> votes_;
  std::map<Index, Membership> configs_;  // the committed ones and the first one
  // For each entry that any node stored: the term of the entry before it, and a hash of its
  // content.
  std::map<std::pair<Index, Term>, std::pair<Term, size_t>> stored_entries_;
  KeyHistory history_;
  RightsModel rights_;
  // What the two above were before the first entry. A restore makes them other than empty.
  KeyHistory first_history_;
  RightsModel first_rights_;
  std::map<uint64_t, LogPosition> writes_;
  // A node's ids of commands are random. The judges need those of the requests, which grow with time.
  std::map<uint64_t, uint64_t> requests_;
  std::map<NodeId, std::pair<std::vector<Entry>, std::vector<store::ApplyResult>>> interrupted_;
  Index forced_to_;            // a recovery has committed the log up to here
  int64_t revision_seen_ = 0;  // by clients before that recovery
  std::map<std::string, Index> applied_values_;
  std::set<std::string> never_applied_;
  struct StateHash {
    uint32_t live = 0;
    int64_t revision = 0;
    uint32_t records = 0;
    bool operator==(const StateHash&) const = default;
  };
  std::map<Index, StateHash> hashes_;
  // The commit index of each running node. Two may have joined under one id, if a volume was swapped.
  std::map<const SimNode*, Index> commit_seen_;
  std::optional<uint64_t> first_time_ms_;  // the first timestamp of a command
  uint64_t acknowledged_ = 0;
  uint64_t hashes_compared_ = 0;
};

}  // namespace raftkv::sim
