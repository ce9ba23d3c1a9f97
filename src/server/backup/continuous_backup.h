// Runs --backup-to. While this member leads, it ships its log in rounds (backup/shipper.h), and does
// the slow work that backup/planner.h asks for on other threads, so that changes never wait for that.
// Otherwise it checks now and then that it could take over. Only the start of a cluster waits
// for it, briefly (start/rollback_guard.h).
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <vector>

#include "backup/caretaker.h"
#include "backup/planner.h"
#include "backup/shipper.h"
#include "common/machine/mutex.h"
#include "server/backup/backup_policy.h"
#include "server/backup/backup_progress.h"
#include "server/backup/copy_requests.h"
#include "server/backup/seen_series.h"
#include "server/backup/shared_place_check.h"
#include "server/backup/watched_place.h"
#include "server/config/options.h"
#include "server/snapshot/backup.h"
#include "server/snapshot/token_bucket.h"
#include "server/space/space_watch.h"
#include "server/view/executor.h"
#include "server/view/local_member.h"
#include "start/rollback_guard.h"
#include "store/kv_store.h"

namespace raftkv::server {

// Thread-safe, except for the functions that start and stop it. Only these block.
class ContinuousBackup final : private backup::ShipperSource {
 public:
  using Clock = std::chrono::steady_clock;

  // All arguments must outlive this object. `file_bytes` is as in backup::ShipperOptions.
  ContinuousBackup(const ServerOptions& options, uint64_t file_bytes, LocalMember* member,
                   Executor* executor, backup::Place* place, const SpaceWatch* space,
                   start::RollbackGuard* guard, std::function<void()> publish_attributes);
  ~ContinuousBackup() override { Stop(); }

  void Start();
  // Ends the slow work. Call it before this member hands its leadership on.
  void BeginStop();
  // Backs up the last writes, or logs that they are missing, and stops. Call it when no client is
  // served any more, but Raft still runs. It waits at most kBackupStopBound.
  void Finish();

  // Tells the other members of the progress. Call it several times a second, on one thread.
  void TellMembers(Clock::time_point now);
  void OnNote(const peer::v1::BackupNote& note);
  // Reports that a backup has reached `revision`, with entries that the cluster lacks.
  void OnRollback(int64_t revision) { rolled_back_from_ = revision; }
  // Returns the first entry that the log must keep for the backup, or none. Call it regularly.
  Index FirstNeeded();
  // On the leader: asks for a full copy, as CopyRequests::Ask does.
  StatusOr<int64_t> AskForCopy(uint64_t id) { return requests_.Ask(id); }
  // Likewise asks to take over the series of former addresses. The result is their number.
  StatusOr<int64_t> AskToTakeOver(uint64_t id) { return takeovers_.Ask(id); }

  BackupStats stats() const { return progress_.stats(executor_->Now()); }

 private:
  using Marking = backup::Shipper::Marking;

  // Holds what a pass needs to know of the backup's thread.
  struct Pass {
    Term term;
    std::string series;
    std::set<std::string> seen;
    int64_t now_ms = 0;
    int64_t copied_revision = 0;
    bool has_new_copy = false;
    uint64_t recorded_retention_ms = 0;
    uint64_t wanted_retention_ms = 0;
  };

  const raft::LogReader& log() const override { return *member_->data().recovered.log_store; }
  Index log_first() const override { return member_->status().first; }
  store::Calendar calendar() const override { return member_->state()->calendar(); }
  ClusterHistory history() const override { return member_->history(); }
  Membership membership() const override { return *member_->status().membership; }
  uint64_t Random() override;
  StatusOr<Index> CatchUp() override;
  bool is_deposed() const override { return member_->leads_in() != term_.load(); }
  std::set<std::string> seen_series() const override { return seen_.Of(history().id); }
  backup::Site site() const override;
  raft::Lineage lineage() const override { return member_->status().lineage; }
  bool is_accepted() const override { return guard_->acknowledged() == history().id; }
  backup::KeyVotes key_votes() const override { return Policies().CountKeys(); }

  uint64_t SteadyMs() const {
    return executor_->Now().time_since_epoch() / std::chrono::milliseconds(1);
  }
  // Reports a temporary state of the cluster, which does not count as a failure of the backup.
  static Status ErrNotNow() {
    return {Code::kCancelled, "this member can't vouch for its state now"};
  }

  void Stop();
  // Has the backup's thread run `task`. The second drops it unless this member still leads in `term`.
  void Post(std::function<void()> task);
  void Post(Term term, std::function<void()> task);
  bool LeadsAlone() const;
  // Returns early if the backup stops.
  void Sleep(Clock::duration duration);

  // These run on the backup's thread.
  void Run();
  void WaitAndRunTasks();
  // Returns null if there is none.
  std::function<void()> TakeTask();
  void FollowRole();
  void Step();
  void TryWritingIfDue(Clock::time_point now);
  // Returns kNotFound if this member's place is not the leader's.
  Status LookAtLeadersSeries(const peer::v1::BackupNote& known, Clock::time_point now);
  Status Round(Marking marking);
  void NoteShipped();
  void NoteRestorable(const backup::Latest& latest, Clock::time_point at);
  Status ShipLastWrites();

  // These are in continuous_backup_owner.cc.
  std::vector<std::string> OwnUrls() const;
  SeenSeries ReadSeenSeries() const;
  MemberPolicies Policies() const;
  // Returns OK only if this member leads and may ship.
  Status CompareWithBackup();
  Status BeginHistoryAfterRollback(int64_t backup_revision);
  void HandOverIfKeyIsWrong(Clock::time_point now);
  void LookForNewSeries(Clock::time_point now);
  // Returns how many series were taken over, or 0 if that takes longer.
  StatusOr<int64_t> TakeOver();

  // These are in continuous_backup_jobs.cc. Each Run function has a thread of its own.
  void CopyIfDue(uint64_t clock_ms);
  Status BeginCopy();
  Status MayCopy(Term term, bool is_needed) const;
  Status RunCopy(const std::string& series, Backup* state,
                 const std::function<Status()>& may_go_on);
  void EndCopy(const std::string& series, const Status& status);
  void PassIfDue();
  void RunPass(const Pass& pass);
  Status PaceReading(uint64_t bytes);
  void TakeVerdict(const Pass& pass, const StatusOr<backup::ReadBackResult>& result);

  const ServerOptions& options_;
  LocalMember* const member_;
  Executor* const executor_;
  const SpaceWatch* const space_;
  start::RollbackGuard* const guard_;
  const std::function<void()> publish_attributes_;
  WatchedPlace place_;
  const backup::Pace pace_;
  BackupProgress progress_;
  CopyRequests requests_;
  CopyRequests takeovers_;
  std::atomic<Term> term_{};  // in which this member leads
  std::atomic<bool> stopping_{false};
  std::atomic<int64_t> rolled_back_from_{0};
  enum class PassSpeed { kSlow, kQuick, kGiveUp };
  std::atomic<PassSpeed> pass_speed_{PassSpeed::kSlow};
  std::atomic<bool> is_running_{false};  // between Start and Stop

  // Used by the backup's thread alone.
  SeenSeries seen_;
  backup::Shipper shipper_;
  backup::Planner planner_;
  SharedPlaceCheck sharing_;
  bool is_prepared_ = false;
  bool is_under_way_ = false;  // the last round of this term has succeeded
  bool is_mark_wanted_ = false;
  bool has_finished_ = false;
  std::string tried_in_;  // the last series that this member, as a follower, could write to
  uint64_t taken_ticket_ = 0;
  Clock::time_point next_round_;
  Clock::time_point next_early_;
  Clock::time_point next_trial_;
  Clock::time_point next_retrial_;
  uint64_t bytes_applied_at_shipping_ = 0;
  std::optional<Clock::time_point> first_pass_;
  std::optional<Clock::time_point> hand_over_at_;
  uint32_t hand_overs_ = 0;
  bool was_accepted_ = false;
  std::vector<std::string> folders_;
  Clock::time_point next_folders_;
  std::map<std::string, uint64_t> to_take_over_;  // with the numbers of their newest marks
  Clock::time_point take_over_at_;

  // Used by RunPass alone.
  backup::Caretaker caretaker_;
  Term pass_term_;
  TokenBucket slow_reading_;
  TokenBucket quick_reading_;

  // Used by TellMembers alone.
  std::string told_;
  Clock::time_point next_tell_;

  Mutex mutex_;
  std::vector<std::function<void()>> tasks_ RAFTKV_GUARDED_BY(mutex_);
  const std::unique_ptr<Lane> copy_thread_ = executor_->NewLane("backup-copy");
  const std::unique_ptr<Lane> pass_thread_ = executor_->NewLane("backup-check");
  const std::unique_ptr<Lane> thread_ = executor_->NewLane("backup");
};

}  // namespace raftkv::server
