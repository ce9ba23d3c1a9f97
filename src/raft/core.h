// Implements the Raft consensus algorithm as a deterministic state machine, which takes inputs and
// returns what to do as an Output.
//
// It does no I/O, reads no clock, starts no thread, and draws every random number from the
// generator it was given: the same inputs give the same outputs. Sources: Ongaro and Ousterhout,
// "In Search of an Understandable Consensus Algorithm" (the paper); Ongaro's thesis (pre-vote 9.6,
// check-quorum 6.2, ReadIndex 6.4, leadership transfer 3.10, parallel disk writes 10.2.1).
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/membership.h"
#include "common/rng.h"
#include "common/status.h"
#include "common/types.h"
#include "raft/acknowledged.h"
#include "raft/log_reader.h"
#include "raft/message.h"
#include "raft/persistent_state.h"
#include "raft/progress.h"
#include "raft/raft_log.h"
#include "raft/read_index.h"

namespace raftkv::raft {

enum class Role : uint8_t { kFollower, kPreCandidate, kCandidate, kLeader };

std::string_view RoleName(Role role);

struct Options {
  NodeId id;
  // The number of this start of the node. It must not be 0, and must be higher than at every
  // earlier start. It tells leaders that a follower was restarted.
  uint64_t run = 1;
  // The election timeout and the heartbeat interval, in ticks. An election times out after a random
  // number of ticks: at least election_ticks, and less than twice that. election_ticks must exceed
  // heartbeat_ticks.
  uint32_t election_ticks = 10;
  uint32_t heartbeat_ticks = 1;
  // One AppendRequest carries at most this many bytes and entries (always at least one entry).
  uint64_t append_bytes_max = 1 << 20;
  uint64_t append_entries_max = 4096;
  // The most unacknowledged AppendRequests, and bytes in them, for each follower.
  uint32_t inflight_messages_max = 256;
  uint64_t inflight_bytes_max = 16 << 20;
  // Proposals are refused with kResourceExhausted while more than this many bytes of the leader's
  // log must stay in memory: entries that are uncommitted, or not yet on the leader's own disk (a
  // quorum of others can commit without it). One entry is always let in.
  uint64_t pending_bytes_max = 64 << 20;
  // The most bytes of entries that are handed out to be applied and not yet reported by OnApplied
  // (always at least one entry).
  uint64_t apply_bytes_max = 4 << 20;
  // The most bytes of recent entries kept in memory although they need not be. They can be sent to
  // followers without disk reads.
  uint64_t cache_bytes_max = 32 << 20;
  // If true, a leader tells followers of a commit with the next append or heartbeat, instead of at
  // once by a message of its own. If you set this, call TellCommit() when followers must learn of a
  // commit sooner.
  bool defer_commit = false;
  // The commit index is normally stored along with the next write. If true, it gets a write of its
  // own once a whole tick has passed without one. A member that restarts without a majority can
  // then serve again what it had served.
  bool store_idle_commit = false;

  // The ids of this node's terms are made from this (lineage.h), so it must be drawn anew at each start.
  // With 0, the node ignores lineages, as many tests of the core do.
  uint64_t random = 0;
};

// Says where the log begins, and which configuration is in force there.
struct LogStart {
  LogPosition before_first;
  Membership membership;

  bool operator==(const LogStart&) const = default;
};

// Describes one disk write. The log writer makes all of it durable, in this order: it removes the
// entries at and above `truncate_from`, writes hard state and entries in the same batch, sends
// `after_sync`, and reports OnAppended(seq). Tasks complete in order; one sync may serve many. A
// task without entries, hard state and truncate_from writes nothing itself; its messages only wait
// for the tasks before it.
using AppendSeq = uint64_t;
struct AppendTask {
  AppendSeq seq = 0;
  std::optional<HardState> hard_state;
  // A snapshot that replaces the whole log: every entry is removed, the log starts after
  // `install->last` with `install->membership`, and the data staged as `install->id` becomes the
  // state machine's. All of this goes into the same batch. `entries` follow the snapshot.
  std::optional<SnapshotMeta> install;
  // The log's new start, made durable in this batch. The entries up to it may be deleted at any
  // time afterwards.
  std::optional<LogStart> cut;
  Index truncate_from;  // none: nothing to remove
  // What this node acknowledged but no longer has; none if its log, as of this task, holds all that
  // it acknowledged. Like a hard state, this must be stored, outside the log, before the messages
  // leave.
  AckBounds owed;
  LogPosition last;  // the log's last position after this task
  std::vector<Entry> entries;
  // Messages that promise something. They may leave only when this task, and so every task before
  // it, is on disk. They are part of the task so that no caller can send them too early.
  std::vector<Message> after_sync;
  std::optional<Lineage> lineage = {};  // of the log after this task, if it has changed
};

// Lists the entries to apply, in order. They are committed and on the local disk, and follow those
// of the previous task.
struct ApplyTask {
  std::vector<Entry> entries;
};

// Says that a read may be served once the state machine has applied `index`.
struct ReadReady {
  ReadToken token = 0;
  Index index;
};

struct RoleChange {
  Role role = Role::kFollower;
  Term term;
  NodeId leader;  // none when unknown

  bool operator==(const RoleChange&) const = default;
};

// Reports a member that contradicts what this node knows to be true. Raft rules that out as long as
// no member forgets what it promised, so some member must have lost its data and still voted. The
// node accepts nothing from that leader and keeps its own data, which may be the last copy of a
// write.
struct Contradiction {
  NodeId leader;
  Term term;
  std::string what;  // for the log

  bool operator==(const Contradiction&) const = default;
};

struct Output {
  std::vector<Message> send;  // may go at once; may be lost
  std::optional<AppendTask> append;
  // A snapshot that has replaced the log (its AppendTask is on disk). The state machine must switch
  // to it before it carries out `apply`, and then report OnApplied(install->last.index).
  std::optional<SnapshotMeta> install;
  std::optional<ApplyTask> apply;
  std::vector<ReadReady> reads;
  std::vector<ReadToken> failed_reads;  // given up; the caller may ask again
  // This node's proposals that can no longer be committed. They were definitely not applied, on any
  // node.
  std::vector<LogPosition> dropped;
  std::optional<RoleChange> role;  // set if role, term or known leader changed
  // The configuration now in force, if it changed: an entry was appended or overwritten, or a
  // snapshot was installed.
  std::optional<Membership> membership;
  // Followers that need a snapshot, because the next entry they need has been cut off the log. A
  // follower is listed once for each snapshot it needs. The caller reports the outcome by
  // OnSnapshotSent.
  std::vector<NodeId> snapshots_wanted;
  std::optional<Contradiction> contradiction;  // once for each leader and term
};

// Describes a follower's progress as its leader sees it, for status pages.
struct PeerStatus {
  NodeId id;
  Index match;
  Index next;
  Contact contact = Contact::kAwaited;  // kSilent after an election timeout
  std::string_view state;               // "probe", "replicate" or "snapshot"
  bool learner = false;
  uint64_t round = 0;  // the last round of heartbeats that it has answered (Core::CallRoll)
};

// Runs Raft for one node. Not thread-safe; owned by the raft thread. Never blocks, except while
// LogReader reads.
class Core {
 public:
  // Starts from `state`. `log` must outlive the core, which reads only entries that OnAppended has
  // reported. `rng` must be seeded differently at every start of the node (see FollowerReads).
  Core(const Options& options, const PersistentState& state, const LogReader& log, Rng rng);
  ~Core();

  Core(const Core&) = delete;
  Core& operator=(const Core&) = delete;

  // Tells the core that one unit of time has passed.
  void Tick();

  // Handles a message that arrived. Any message may be stale, duplicated, reordered or addressed to
  // another node; such messages are ignored.
  void Step(Message message);

  // Appends the payloads to the leader's log, in order. Returns the position of the first; the
  // others follow it in the same term. Errors, after which nothing was appended: kNotLeader;
  // kResourceExhausted: too much is pending; kUnavailable: leadership is being transferred away.
  StatusOr<LogPosition> Propose(std::span<const Payload> payloads);

  // Asks for a read index. One heartbeat round serves all reads that were asked for before it
  // starts. Each token is answered exactly once, in Output::reads or Output::failed_reads.
  // kNotLeader: no leader is known. A follower asks its leader; if a message is lost, the read
  // fails after an election timeout.
  StatusOr<ReadToken> ReadIndex();

  // Sends a round of heartbeats now, and returns its number. A follower whose PeerStatus::round has
  // reached that number was running after this call. Call it only while this node leads.
  uint64_t CallRoll();

  // Hands leadership to `target` (thesis 3.10), or to the most caught-up voter if `target` is none.
  // Gives up after an election timeout. Errors: kNotLeader; kFailedPrecondition: `target` does not
  // vote, or there is no other voter.
  Status TransferLeadership(NodeId target);

  // Changes the configuration to `target`, in which `outgoing` must be empty. A change of at most
  // one voter takes one step (thesis 4.1); others go through a joint configuration that the leader
  // leaves by itself (paper, section 6). Returns the position of the first entry of the change. The
  // change is complete once membership() is not joint and its entry is committed. Errors, after
  // which nothing was appended: kNotLeader; kUnavailable: this leader has committed nothing in its
  // term yet, or leadership is being transferred; kFailedPrecondition: another change is under way;
  // kInvalidArgument: `target` has no voter, or brings back a removed member.
  StatusOr<LogPosition> ProposeConfig(const Membership& target);
  // Returns whether `learner` could vote without delaying commits, that is, whether it needs less
  // than an election timeout to store what the leader has. Returns false unless this node leads and
  // has measured that time.
  bool IsCaughtUp(NodeId learner) const;

  // Cuts the entries up to `index` off the log. The caller no longer needs them, because the
  // applied state that contains them is on disk. Entries that are not applied stay. The call is
  // cheap, because it only causes an AppendTask that writes the cut.
  void CutLog(Index index);

  // Reports that the snapshot for `to` (Output::snapshots_wanted) was delivered, up to `last`. If
  // `last` is none, sending was given up, and the core asks for a snapshot again when it next hears
  // from `to`.
  void OnSnapshotSent(NodeId to, Index last);
  // Returns the snapshot that is being installed, from its acceptance until OnApplied reports it.
  // There is at most one at a time. If an InstallSnapshot message announced data that is not named
  // here afterwards, the snapshot was not accepted, and its data may be discarded.
  const std::optional<SnapshotMeta>& installing() const { return installing_; }

  // Starts an election at once, without waiting for the timeout. It begins with a pre-vote,
  // which voters ignore while they hear a leader. `leader_is_gone` is as in VoteRequest.
  void Campaign(bool leader_is_gone = false);
  // Makes a follower or pre-candidate a follower without a leader, which is free to vote.
  void ForgetLeader();

  // While this is set, the node starts no election.
  void HoldCampaign(bool holds) { holds_campaign_ = holds; }

  // Reports that the task `seq`, and all before it, are on disk.
  void OnAppended(AppendSeq seq);

  // Reports that the state machine has applied the entries up to `index`.
  void OnApplied(Index index);

  // Tells the followers that were sent entries which are now committed, unless they know already.
  // For a leader with Options::defer_commit.
  void TellCommit();

  // Lets each follower that lags be sent about `bytes` of committed entries until the next call, and
  // twice what is proposed meanwhile, so that it gains at any load. Until the first call, there is no
  // such limit.
  void AllowCatchUp(uint64_t bytes);
  // Replaces the options of these names.
  void LimitMemory(uint64_t pending_bytes_max, uint64_t inflight_bytes_max,
                   uint64_t cache_bytes_max) {
    options_.pending_bytes_max = pending_bytes_max;
    options_.inflight_bytes_max = inflight_bytes_max;
    log_.ResizeCache(cache_bytes_max);
  }
  // Returns whether a follower waits for that call.
  bool holds_back_catch_up() const { return holds_back_catch_up_; }

  // Returns whether OnAppended could decide an election or a commit now.
  bool WaitsForOwnDisk() const;

  bool HasOutput() const;
  // Returns everything to do since the last call. Tasks must be carried out in order.
  Output TakeOutput();

  // Return the current state. These calls are cheap.
  NodeId id() const { return options_.id; }
  Role role() const { return role_; }
  Term term() const { return hard_state_.term; }
  NodeId vote() const { return hard_state_.vote; }
  NodeId leader() const { return leader_; }
  Index commit() const { return log_.commit(); }
  // Returns the index up to which every member had the log at the last heartbeat, or none if that
  // is not known. It is a hint for CutLog: a member that needs earlier entries gets a snapshot.
  Index held_by_all() const { return held_by_all_; }
  Index applied() const { return log_.applied(); }
  // Returns whether this node leads and the state machine has applied all that was in the log at
  // its election.
  bool HasAppliedFormerTerms() const {
    return role_ == Role::kLeader && applied() + 1 >= term_start_;
  }
  Index first_index() const { return log_.first(); }
  Index last_index() const { return log_.last(); }
  Index durable_index() const { return log_.durable(); }
  // Returns the object that knows whether the log lacks entries that this node acknowledged before
  // it was started.
  const Acknowledged& acknowledged() const { return acknowledged_; }
  LogOutline outline() const { return {lineage_, commit()}; }
  // Returns whether a leader lacks entries that are committed here. That lasts until the node is part
  // of a quorum that has them.
  bool is_contradicted() const { return is_contradicted_; }
  NodeId transfer_target() const { return transfer_target_; }
  // Returns the configuration in force: the last one in the log, committed or not.
  const Membership& membership() const { return log_.configs().current(); }
  // Returns the index of the entry that holds membership(), or none if that is the configuration at
  // the log's start.
  Index config_index() const { return log_.configs().index(); }
  // Returns the followers' progress, which is empty unless this node leads.
  std::vector<PeerStatus> Peers() const;
  const RaftLog& log() const { return log_; }

  // Aborts unless the fields agree with each other (src/raft/invariants.cc). Tests call it after
  // every input.
  void CheckInvariants() const;

 private:
  // Records a hard state that was handed out to be written.
  struct HardStateWrite {
    AppendSeq seq = 0;
    HardState state;
  };

  // core.cc: dispatch, and functions that every part uses.
  bool IsWellFormed(const Message& message) const;
  bool StepTerm(const Message& message);
  void AnswerOlderTerm(const Message& message);
  bool Follow(NodeId leader);
  void BecomeFollower(Term term, NodeId leader);
  void LeaveRole();
  void Send(NodeId to, MessageBody body) { SendAt(term(), to, std::move(body)); }
  void SendAt(Term term, NodeId to, MessageBody body);
  void Promise(NodeId to, MessageBody body, Index covers);
  bool MustWrite() const;
  bool HardStateIsSubmitted() const;
  bool HardStateIsDurable() const;
  bool HearsFromLeader() const;
  std::optional<AppendTask> TakeAppendTask();

  // forks.cc
  bool UsesLineage() const { return options_.random != 0; }
  Message MakeMessage(Term in_term, NodeId to, MessageBody body) const;
  bool CheckLineage(const Message& message);
  bool AdmitLeader(const Message& message);
  void Contradict(NodeId leader, Term in_term, std::string what);
  void ReportContradiction(NodeId from, Term in_term, std::string what);
  void FollowLeadersLineage();
  void BeginOwnPeriod();

  // election.cc
  void TickElection();
  void ResetElectionTimer();
  bool MayCampaign() const;
  void StartPreVote(bool leader_is_gone);
  void StartElection(bool leadership_transfer);
  void RequestVotes(const VoteRequest& request);
  void CountVote(NodeId from, bool granted);
  void BecomeLeader();
  void CheckQuorum();
  Contact ContactWith(const Progress& progress) const;
  NodeId MostCaughtUpVoter() const;
  void ContinueTransfer();
  void Handle(NodeId from, Term term, VoteRequest& request);
  void Handle(NodeId from, Term term, VoteResponse& response);
  void Handle(NodeId from, Term term, TimeoutNow& timeout_now);

  // replication.cc
  void TickLeader();
  void MeasureRound(Progress& progress);
  void BroadcastHeartbeat();
  void ReplicateToAll();
  void TellCommitTo(NodeId to, Progress& progress);
  void Replicate(NodeId to, Progress& progress);
  bool SendAppend(NodeId to, Progress& progress, bool with_entries);
  uint64_t AppendBytesMax(const Progress& progress) const;
  void AppendAsLeader(EntryKind kind, Payload payload);
  void AdvanceCommit();
  std::optional<std::span<Entry>> SkipCommitted(AppendRequest& request) const;
  void RememberOverwritten(const std::vector<Entry>& removed);
  void CommitTo(Index index);
  bool WillNeverCommit(LogPosition position) const;
  void Handle(NodeId from, Term term, AppendRequest& request);
  void Handle(NodeId from, Term term, AppendResponse& response);
  void Handle(NodeId from, Term term, Heartbeat& heartbeat);
  void Handle(NodeId from, Term term, HeartbeatResponse& response);

  // config.cc
  void AppendConfig(const Membership& next);
  void FollowMembership();
  void ContinueConfigChange(bool has_tried_transfer = false);

  // snapshots.cc
  void SettleBySnapshot(LogPosition last, const std::vector<Entry>& removed);
  void Handle(NodeId from, Term term, InstallSnapshot& install);

  // reads.cc
  bool HasCommittedInTerm() const;
  bool WantsReadRound() const;
  void StartReads();
  void ConfirmReads();
  void FailReads();
  void Handle(NodeId from, Term term, ReadIndexRequest& request);
  void Handle(NodeId from, Term term, ReadIndexResponse& response);

  Options options_;
  Rng rng_;
  // The current term and vote. `commit` is set only in the copies that are written; log_ has the
  // current commit index.
  HardState hard_state_;
  HardState submitted_hard_state_;  // as of the last write handed out
  HardState durable_hard_state_;    // as of the last write reported
  std::deque<HardStateWrite> hard_state_writes_;
  AppendSeq last_seq_ = 0;
  AppendSeq durable_seq_ = 0;
  AppendSeq seq_at_last_tick_ = 0;
  bool commit_is_due_ = false;  // see Options::store_idle_commit
  RaftLog log_;
  Acknowledged acknowledged_;
  AckBounds submitted_owed_;
  // The index up to which the log is known to equal the log of this term's leader, from comparisons
  // made since this node was started.
  Index agreed_;
  std::optional<SnapshotMeta> installing_;

  Lineage lineage_;
  bool must_store_lineage_ = false;
  std::pair<NodeId, Term> admitted_;  // the last leader that has passed CheckLineage
  Lineage leader_lineage_;            // of that leader; empty if it has sent none
  bool is_contradicted_;
  bool holds_campaign_ = false;

  Role role_ = Role::kFollower;
  NodeId leader_;
  uint32_t election_elapsed_ = 0;
  uint32_t election_timeout_ = 0;  // randomized; unused while leading
  std::map<NodeId, bool> votes_;   // answers to a (pre-)candidate

  Index held_by_all_;

  // Used by a leader only; `peers_` is empty otherwise.
  std::map<NodeId, Progress> peers_;
  uint64_t ticks_led_ = 0;  // ticks since the election; the time given to Progress
  uint32_t heartbeat_elapsed_ = 0;
  Index term_start_;        // the no-op entry that began the term
  bool replicate_ = false;  // there may be something to send to followers
  uint64_t catch_up_bytes_max_ = UINT64_MAX / 2;
  bool holds_back_catch_up_ = false;
  NodeId transfer_target_;
  uint32_t transfer_elapsed_ = 0;
  LeaderReads leader_reads_;

  // The terms that this process led and whose entries may be uncommitted, and the positions of its
  // entries that were overwritten here. An overwritten entry may still come back, because another
  // node may hold it, be elected and commit it (as in the paper's figure 8).
  std::vector<Term> led_terms_;
  std::set<LogPosition> overwritten_;

  FollowerReads follower_reads_;
  ReadToken last_read_token_ = 0;

  // The next Output, except for the parts that TakeOutput computes.
  std::vector<Message> send_;
  std::vector<Message> promises_;  // the next append's after_sync
  std::vector<ReadReady> reads_;
  std::vector<ReadToken> failed_reads_;
  std::vector<LogPosition> dropped_;
  std::vector<NodeId> snapshots_wanted_;
  std::optional<Contradiction> contradiction_;
  std::map<NodeId, Term> reported_contradictions_;
  RoleChange reported_role_;
  uint64_t reported_config_ = 0;  // ConfigHistory::version
};

}  // namespace raftkv::raft
