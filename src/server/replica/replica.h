// Implements one member of the cluster, without threads, network or clock. It holds the Raft core,
// and all requests that wait for a position in the log.
//
// It acts on its surroundings through ReplicaIo, and the caller passes in the time. raftkvd runs it
// on the raft thread (server/loop/raft_loop.h), and the simulator runs the same code.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/status.h"
#include "common/types.h"
#include "raft/core.h"
#include "raft/hold.h"
#include "server/admission/rooms/log_room.h"
#include "server/admission/rooms/memory_budget.h"
#include "server/health/leader_preference.h"
#include "server/replica/commit_times.h"
#include "server/replica/election_story.h"
#include "server/replica/forwards.h"
#include "server/replica/member_changes.h"
#include "server/replica/membership_notices.h"
#include "server/replica/pending_reads.h"
#include "server/replica/proposals.h"
#include "server/replica/replica_io.h"
#include "server/replica/requests.h"
#include "server/replica/round_pacer.h"
#include "server/replica/send_pacer.h"
#include "server/replica/succession.h"
#include "server/replica/term_times.h"
#include "store/apply_loop.h"
#include "store/tables/cluster_clock.h"

namespace raftkv::server {

struct ReplicaOptions {
  std::chrono::milliseconds tick{100};
  // How long work that no client waits for is put off, so that more of it can be done at once:
  // messages (send_pacer.h), and applying entries.
  std::chrono::milliseconds batch_delay{2};
  // The longest time between two rounds of replication while writes wait (round_pacer.h).
  std::chrono::milliseconds round_spacing_max{3};
  uint32_t election_ticks = 10;  // as in raft::Options
  // If so, the member begins with Hold::kCampaign, for a few seconds or until SetHold is called.
  bool awaits_backup = false;
  const MemoryBudget* memory = StandaloneBudget();
};

// Says how far a standby is behind its leader.
struct StandbyStatus {
  NodeId id;
  uint64_t entries_behind = 0;       // committed ones that its log lacks
  std::chrono::milliseconds lag{0};  // the age of the oldest of those
  bool is_heard = false;
  bool is_ready = false;  // to vote
};

// Holds a replica's counters since its start.
struct ReplicaCounts {
  uint64_t leader_changes = 0;  // how often a new leader became known
  uint64_t proposals = 0;       // entries this node proposed as leader
  uint64_t log_cuts = 0;
  uint64_t snapshots_installed = 0;
  uint64_t hand_overs = 0;  // begun because this member was sick
  uint64_t contradictions = 0;
};

// Adds its current state, and the counters of its parts.
struct ReplicaStatus : ReplicaCounts {
  raft::Role role = raft::Role::kFollower;
  Term term;
  NodeId leader;
  Index commit;
  Index applied;
  Index first;
  Index last;
  Term last_term;
  Index durable;
  Index held_by_all;              // raft::Core::held_by_all
  uint64_t proposals_failed = 0;  // client writes that ended without an applied entry
  uint64_t proposals_pending = 0;
  uint64_t forwarded = 0;  // client writes sent to the leader
  uint64_t reads = 0;      // client reads confirmed
  std::vector<raft::PeerStatus> peers;
  std::shared_ptr<const Membership> membership;  // in force; never null after Start
  bool lost_acknowledged = false;  // the log lacks entries that this node acknowledged
  std::vector<NodeId> unheard_members;
  store::ClusterClock clock;
  std::chrono::milliseconds apply_lag{0};  // Backlog::lag_ticks
  raft::Lineage lineage;
  bool is_contradicted = false;  // as in raft::Core
  // As of the last tick. Null unless this member leads and has standbys.
  std::shared_ptr<const std::vector<StandbyStatus>> standbys;
  TermTimes term_times;
};

struct LeadershipTransfer {
  NodeId target;  // none: the most caught-up member
  std::function<void(Status)> done;
  std::chrono::steady_clock::time_point deadline;
  // If so, the target keeps leading even if another member is preferred.
  bool outranks_preference = true;
};

// Drives the Raft core and answers requests. Not thread-safe. Inputs take effect in the next call
// of Work at the latest. Their effects go through ReplicaIo. Clients get their answers during Work,
// or from the state machine.
class Replica {
 public:
  using Clock = std::chrono::steady_clock;
  using Time = Clock::time_point;

  // Creates a replica. `io` must outlive it, and is not used before Start.
  Replica(const ReplicaOptions& options, std::unique_ptr<raft::Core> core,
          const store::LogSummary& log, ReplicaIo* io);

  void Start(Time now);

  // --- Clients and the operator. ---
  void Write(ReplicaWrite write) { waiting_writes_.push_back(std::move(write)); }
  void Read(ReplicaRead read) { reads_.Add(std::move(read)); }
  // Calls `read.ready` once has_replayed() is true, or with ErrCatchingUp at the deadline.
  // If it `requires_leader`, it first waits while awaits_first_leader(), and may get ErrNoLeader.
  void AwaitStart(ReplicaRead read, bool requires_leader) {
    (requires_leader ? leader_waiters_ : replay_waiters_).push_back(std::move(read));
  }
  // A target that is named keeps leadership, even if another member is preferred.
  void TransferLeadership(LeadershipTransfer transfer);
  // Ends that exception, and forgets which preferred members have failed.
  void FollowPreferenceAgain() { preference_.Reset(); }
  void ChangeMembers(ConfigChange change, ConfigDone done, ChangeTerms terms, Time deadline) {
    member_changes_.Begin(std::move(change), std::move(done), std::move(terms), deadline);
  }
  // Deletes the log entries up to `index` (see raft::Core::CutLog).
  void CutLog(Index index) { core_->CutLog(index); }
  // From Hold::kCampaign on, the member votes only for a log that reaches `needed`.
  void SetHold(raft::Hold hold, Index needed);
  // Gives Raft its shares of the budget, in place of those in its options.
  void FollowBudget() {
    const MemoryBudget& memory = *options_.memory;
    const raft::Options usual;
    core_->LimitMemory(log_room_.FollowBudget(usual.pending_bytes_max),
                       memory.ForBuffer(usual.inflight_bytes_max),
                       memory.ForBuffer(usual.cache_bytes_max));
  }

  // --- The other members. ---
  void Step(raft::Message message);
  // These two are as in Succession.
  bool OnStreamEnded(NodeId peer) { return succession_.OnStreamEnded(peer); }
  void OnPeerGone(NodeId peer) { succession_.OnPeerGone(peer); }
  // Takes writes that the node `from` forwarded for its clients (see ReplicaIo::Forward).
  void OnForward(NodeId from, Term bound_to, std::vector<std::string> commands) {
    forwarded_here_.push_back({from, bound_to, std::move(commands)});
  }
  void OnForwardRefused(Term bound_to, const std::vector<uint64_t>& request_ids,
                        ForwardRefusal reason);
  void OnHealthNote(NodeId from, const HealthNote& note);
  // Reports that the data for `snapshot`, from the leader `from` of `term`, is staged. Returns
  // whether the core accepts the snapshot. If not, the data may be deleted.
  bool OnSnapshotReady(NodeId from, Term term, raft::SnapshotMeta snapshot);
  // Reports the result of sending a snapshot to `to` (see raft::Core::OnSnapshotSent).
  void OnSnapshotSent(NodeId to, Index last) { core_->OnSnapshotSent(to, last); }

  // --- The disk and the state machine. ---
  void OnAppended(raft::AppendSeq seq) { core_->OnAppended(seq); }
  void OnApplied(Index index, Time now);

  // Carries out everything that follows from the inputs since the last call. `wall_ms` is the wall
  // clock in milliseconds since 1970; it may jump.
  void Work(Time now, uint64_t wall_ms);
  // Returns the time at which Work must be called at the latest.
  Time NextDeadline() const;

  // Return whether anything waits for OnAppended, or for OnApplied. If not, that call may be put off
  // until the next input. A follower's log writer acknowledges by itself, a leader's commit mostly
  // waits for a follower, and the apply thread answers clients by itself.
  bool AwaitsAppended() const;
  bool AwaitsApplied() const;

  // Fails all waiting requests because the process is stopping: with ErrStopped, or with
  // kOutcomeUnknown for writes that may be in a log.
  void FailEverything();

  // Returns whether the applied state has again all that clients may have seen before this start.
  // No client may be served until then. It is also false while the member's data is in doubt.
  bool has_replayed() const { return has_replayed_ && !is_withheld_; }

  // Returns whether a leader is known, or was a moment ago. Clients that require one should not get
  // errors from an election that succeeds at once.
  bool has_leader() const;
  // Returns whether the member has just started, and its first election may still be under way.
  bool awaits_first_leader() const;
  // Returns the verdict by which clients are served or sent away.
  Health health() const;

  const raft::Core& core() const { return *core_; }
  const HealthJudge& judge() const { return judge_; }
  ReplicaStatus status() const;

 private:
  // One Propose takes at most this many commands and bytes: the core refuses a batch as a whole.
  static constexpr size_t kProposeCommandsMax = 512;
  static constexpr size_t kProposeBytesMax = 1u << 20;

  // Holds writes that a follower has forwarded to this node, until they are proposed.
  struct ForwardedHere {
    NodeId from;
    Term bound_to;
    std::vector<std::string> commands;
  };

  // In replica.cc: writes, and the order in which everything is done.
  void CarryOutAll(Time now);
  void CarryOut(raft::Output output, Time now);
  void SendIfDue(Time now);
  void CarryOutApply(raft::ApplyTask task, Time now);
  void ApplyIfDue(Time now);
  void ApplyNow();
  void ReportBacklog();
  bool AwaitsAnyCompletion() const;
  void CatchUpTicks(Time now);
  void PaceCatchUp(Time now);
  void Unpark();
  std::optional<uint64_t> Stamp(Time now, uint64_t wall_ms);
  void DispatchWrites(Time now, uint64_t wall_ms);
  void RefuseOfOtherTerms();
  bool WaitsForRound(Time now);
  bool MustWaitForFormerLeader(const std::string& command, Time now) const;
  void ProposeWrites(uint64_t time_ms);
  bool IsTooLargeForNow(const std::string& command) const {
    return log_room_.IsTooLarge(command.size(), core_->log().held_bytes());
  }
  void ExpireRequests(Time now);
  Millis apply_lag() const { return options_.tick * static_cast<int64_t>(backlog_.lag_ticks()); }

  // In replica_forwards.cc.
  void ForwardWrites(NodeId leader);
  void ProposeForwarded(ForwardedHere forwarded, std::optional<uint64_t> time_ms, Time now);
  void ParkBehindEarlierWrites();

  // In replica_reads.cc.
  void AnswerReads();
  bool HasAppliedEnough(ReadNeeds needs, Index applied) const;
  bool IsOnlyBusy() const;
  bool IsSoleVoter() const;
  bool IsAlone() const;
  void NoticeEndOfReplay();

  // In replica_holds.cc.
  void FollowHold(Time now);
  // Returns false if the hold keeps the message from the core.
  bool PassesHold(const raft::Message& message);
  bool LeadsOnHold() const {
    return hold_ != raft::Hold::kNone && core_->role() == raft::Role::kLeader;
  }
  bool IsHeld(const std::string& command) const;
  Status Refusal() const;

  // In replica_health.cc.
  void JudgeHealth();
  void HandOverIfLeading();

  // In replica_sites.cc.
  void FollowPreference();
  void AskToLead(const LeadershipTransfer& transfer);
  void MeasureStandbys();

  // In replica_members.cc: rare events.
  void CarryOutRole(const raft::RoleChange& change);
  void CarryOutInstall(const raft::SnapshotMeta& snapshot);

  const ReplicaOptions options_;
  const std::unique_ptr<raft::Core> core_;
  ReplicaIo* const io_;

  const LogPosition last_at_start_;
  bool has_replayed_;
  raft::Hold hold_ = options_.awaits_backup ? raft::Hold::kCampaign : raft::Hold::kNone;
  Time hold_ends_ = Time::max();
  Index needed_for_vote_;
  uint64_t held_until_tick_ = 0;  // counted as ticks_without_leader_
  bool holds_campaign_ = false;
  bool asks_leader_ = false;  // whether it serves
  bool is_withheld_ = options_.awaits_backup || core_->is_contradicted();
  Index commit_of_voters_;  // the highest that one has reported
  uint64_t ticks_without_leader_ = 0;
  std::vector<ReplicaRead> replay_waiters_;
  std::vector<ReplicaRead> leader_waiters_;
  Backlog backlog_;

  Time next_tick_;
  Time next_catch_up_{};
  RoundPacer rounds_;
  Time round_due_ = Time::max();  // while writes wait for the next round
  SendPacer pacer_;
  // Committed entries that wait for more to join them, and until when.
  store::ApplyBatch to_apply_;
  Time apply_due_ = Time::max();
  NodeId leader_;
  ElectionStory election_story_;
  TermTimes term_times_{core_->term()};
  raft::RoleChange last_led_;  // the last change that named a leader
  Succession succession_;
  store::ClusterClock cluster_clock_;
  // Writes that were not proposed yet. The next call of Work tries the waiting ones. The parked
  // ones wait for the next tick or a new leader.
  std::deque<ReplicaWrite> waiting_writes_;
  std::deque<ReplicaWrite> parked_writes_;
  std::vector<ForwardedHere> forwarded_here_;
  WriteFailures failures_;
  Proposals proposals_{&failures_};
  Forwards forwards_{core_.get(), &failures_};
  PendingReads reads_{core_.get()};

  HealthJudge judge_{core_->id(), options_.tick, (options_.tick * options_.election_ticks)};
  std::vector<LeadershipTransfer> transfers_;
  MemberChanges member_changes_{core_.get(), &judge_};
  MembershipNotices membership_{core_.get(), io_};

  LeaderPreference preference_{core_->id(), judge_.limits()};
  CommitTimes commit_times_;
  std::shared_ptr<const std::vector<StandbyStatus>> standbys_;
  LogRoom log_room_{options_.memory};
  ReplicaCounts counts_;
};

}  // namespace raftkv::server
