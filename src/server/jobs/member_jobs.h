// Runs the work that a member does by itself: it flushes, deletes the log, merges tables, watches the
// free space, keeps the calendar, compacts, compares members, and backs up.
//
// It knows the member only through LocalMember, and has clock and threads only from an Executor. So
// the simulator runs it too.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>

#include "server/backup/continuous_backup.h"
#include "server/space/space_watch.h"
#include "server/upkeep/auto_compactor.h"
#include "server/upkeep/member_record.h"
#include "server/upkeep/merges.h"
#include "server/upkeep/replica_check.h"
#include "server/upkeep/session_limits_request.h"
#include "server/upkeep/timekeeper.h"
#include "server/upkeep/upkeep.h"

namespace raftkv::server {

// One thread starts and stops it. Destroy it only when the member calls no callback any more.
class MemberJobs {
 public:
  struct Setup {
    backup::Place* backup_place = nullptr;  // null: there is no continuous backup
    uint64_t backup_file_bytes = backup::kChangesFileBytes;
    uint64_t mebibyte = 1 << 20;                // the simulator shrinks fixed sizes with this
    start::RollbackGuard* rollbacks = nullptr;  // needed with a backup
    std::string real_directory = {};            // see SpaceWatch
    OnUpkeepTimed on_timed = [](UpkeepTask, double) {};
    // Runs ten times a second. It must not write to the disk or wait for a flush, so that a disk that
    // hangs delays none of the short jobs.
    std::function<void(Executor::Time)> other_short_jobs = [](Executor::Time) {};
  };
  // The first three arguments must outlive this object.
  MemberJobs(const ServerOptions& options, LocalMember* member, Executor* executor, Setup setup);

  // Call it when Raft runs.
  void Start();
  // Starts no more long work, and interrupts comparisons. Waits briefly for the continuous backup.
  void BeginStop();
  void StopShortJobs() { short_jobs_lane_->Stop(); }
  // Stops all work but the backup. May wait for a flush, but not for the merges that it cancels.
  // Idempotent.
  void Stop();

  // The member reports these, also before Start. They don't block.
  void OnRoleChange(const raft::RoleChange& change);
  void OnApplied();         // after each batch
  void OnClusterChanged();  // as store::KvStore::SetClusterObserver says
  void OnNotes(NodeId from, const peer::v1::Notes& notes);

  ContinuousBackup* continuous_backup() const { return backup_.get(); }  // may be null
  MemberRecord& record() { return record_; }
  Merges& merges() { return merges_; }
  const SpaceWatch& space() const { return space_; }
  const Upkeep& upkeep() const { return upkeep_; }
  const ReplicaCheck& replica_check() const { return replica_check_; }

 private:
  std::unique_ptr<ContinuousBackup> MakeBackup(const ServerOptions& options);
  UpkeepOptions OptionsForUpkeep(const ServerOptions& options);
  void RunShortJobs();
  void WatchSpace();
  void KeepTime();
  void RaiseIfRestored();
  void WarmUp();

  LocalMember* const member_;
  Executor* const executor_;
  const Setup setup_;
  std::atomic<bool> stopping_{false};
  std::atomic<bool> is_raising_{false};
  std::atomic<Executor::Time> next_warm_up_{Executor::Time()};  // the maximum while a step runs

  MemberRecord record_;
  SpaceWatch space_;
  const std::unique_ptr<ContinuousBackup> backup_;
  Timekeeper timekeeper_;
  Upkeep upkeep_;
  Merges merges_;
  ReplicaCheck replica_check_;
  AutoCompactor auto_compactor_;
  std::optional<SessionLimitsRequest> session_limits_;  // empty: the flags ask for nothing
  // These come last, because their work uses the others.
  const std::unique_ptr<Lane> upkeep_lane_ = executor_->NewLane("upkeep");
  const std::unique_ptr<Lane> short_jobs_lane_ = executor_->NewLane("periodic");
};

}  // namespace raftkv::server
