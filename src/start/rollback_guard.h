// Compares a running member's log with its backup: after each start, and after each election that it wins.
// If the backup is newer, it holds the member back until the cluster has caught up or begun a new history.
//
// The member runs meanwhile, so it can rejoin a working cluster without waiting for the backup, and can
// answer `doctor`. decide_rollback.h decides; this class gathers the facts and carries the decisions out. It
// has no threads and no clock, so the simulator runs it too.
#pragma once

#include <atomic>
#include <mutex>
#include <optional>
#include <string>
#include <vector>
#include "start/running_member.h"
#include "start/starter.h"

namespace raftkv::start {

// Says what the continuous backup may do.
struct Clearance {
  bool may_ship = false;
  // If set, the leader must raise the revision above this one, and begin a new history. A follower
  // tells it so.
  std::optional<int64_t> rolled_back_from = {};
  // Set once for each finished comparison: the series that were found.
  std::optional<std::vector<backup::Series>> compared = {};
};

// Describes something that an operator must know of.
struct Notice {
  std::string fact;
  std::string advice;
  bool is_rollback = false;
  bool is_restore = false;
  bool is_problem = false;
  bool waits = false;  // the member serves no keys
  bool ends_by_itself = false;
};

class RollbackGuard {
 public:
  // The arguments must outlive this object.
  RollbackGuard(const Started& started, RunningMember* member, Surroundings* world);

  // The backup's thread calls these two, the first several times a second. It may wait for the backup
  // and for other members, and fails if the backup can't be read.
  StatusOr<Clearance> Check(backup::Place* place, const backup::Site& site);
  // Reports that the leader has done what `rolled_back_from` asks for.
  void OnRevisionRaised();

  // The Supervisor's thread calls this. Returns the reason if the process must start again.
  std::optional<std::string> Watch();

  // The rest is thread-safe, and does not block.

  // Reports that the leader has compared the cluster's data with the backup.
  void OnCheckedByLeader() { is_checked_ = true; }
  bool is_checked() const { return is_checked_; }
  datadir::StartRecordFile* record() const { return started_.record.get(); }
  HistoryId acknowledged() const { return acknowledged_; }
  void AddTo(Standing* own) const;
  std::vector<Notice> Notices() const;

 private:
  Status LookIfDue(backup::Place* place, Term leads_in);
  backup::OwnLog ReadOwnLog(const MemberView& view, const backup::Site& site) const;
  Clearance AwaitNewHistory(const MemberView& view, const backup::NewerBackup& newer);
  Clearance Pass(const MemberView& view, bool is_final);
  void CatchUpOrWait(backup::Place* place, const MemberView& view,
                     const backup::NewerBackup& newer);
  Status RestoreIfQuiet(backup::Place* place, const MemberView& view,
                        const backup::NewerBackup& newer, bool is_chosen);
  void SetHold(raft::Hold hold, const Notice& waiting = {});
  RecoverRequest::Kind choice() const;  // SURVEY if there is none
  void Choose(RecoverRequest::Kind choice);
  std::optional<Notice> NoticeOfOrigin(const ClusterHistory& history) const;
  std::vector<Peer> AskMembers(const MemberView& view);

  const Started& started_;
  const Flags& flags_;
  RunningMember* const member_;
  Surroundings* const world_;
  const int64_t started_ms_ = world_->SteadyMs();
  const StartRecord::Restore restore_ = started_.record->Get().restore();

  // Used by the backup's thread alone.
  StatusOr<std::vector<backup::Series>> series_ = std::vector<backup::Series>();
  int64_t next_look_ms_ = 0;
  int64_t next_question_ms_ = 0;
  Term looked_in_;
  Term passed_in_;
  bool has_passed_ = false;
  Index needed_;  // see RunningMember::SetHold
  std::optional<raft::Hold> hold_;
  std::optional<std::string> watched_version_;  // see RestoreIfQuiet
  int64_t watched_until_ms_ = 0;
  bool is_raised_ = false;
  bool has_logged_rollback_ = false;

  // Used by Watch alone.
  bool has_begun_ = false;
  HistoryId announced_;
  int64_t next_poll_ms_ = 0;

  std::atomic<bool> is_checked_;
  std::atomic<bool> must_restart_{false};
  std::atomic<Rollback> state_{Rollback::kNone};
  std::atomic<HistoryId> acknowledged_;
  mutable std::mutex mutex_;
  bool has_set_hold_ = false;
  Notice waiting_;
};

}  // namespace raftkv::start
