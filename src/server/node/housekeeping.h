// Sets up the work that a node does by itself (server/upkeep), and connects it to the member and to
// the API.
#pragma once

#include <atomic>
#include <functional>
#include <optional>

#include "common/status.h"
#include "server/api/node_api.h"
#include "server/backup/continuous_backup.h"
#include "server/config/options.h"
#include "server/metrics/metrics.h"
#include "server/net/dialer.h"
#include "server/node/key_counter.h"
#include "server/node/member.h"
#include "server/node/memory_keeper.h"
#include "server/snapshot/backup_transfers.h"
#include "server/space/space_watch.h"
#include "server/upkeep/auto_compactor.h"
#include "server/upkeep/layout_migration.h"
#include "server/upkeep/merges.h"
#include "server/upkeep/periodic_jobs.h"
#include "server/upkeep/replica_check.h"
#include "server/upkeep/session_limits_request.h"
#include "server/upkeep/timekeeper.h"
#include "server/upkeep/token_use_sync.h"
#include "server/upkeep/upkeep.h"

namespace raftkv::server {

// One thread starts and stops it.
class Housekeeping {
 public:
  // All arguments must outlive this object. `peers` connects to other members. `backup_place` is
  // null if there is no continuous backup.
  Housekeeping(const ServerOptions& options, Member* member, NodeApi* api, Tokens* tokens,
               const Dialer& peers, backup::Place* backup_place, Metrics* metrics);

  void Start();
  // Starts no more long work, and interrupts comparisons. Waits briefly for the continuous backup.
  void BeginStop();
  // Stops all work, except the backup and recording when login tokens were last used. May wait for a
  // flush. Idempotent.
  void Stop();
  // Saves that record a last time. Call it when no client is served any more. Idempotent.
  void StopSavingTokenUses() { token_use_sync_.Stop(); }
  // Likewise ships the last writes to the continuous backup, which may take seconds.
  void FinishBackup();

  // Runs on the apply thread after each batch.
  void OnApplied();
  // Takes what another member has told this one. Thread-safe; does not block.
  void OnNotes(NodeId from, const peer::v1::Notes& notes);
  // Adds what metrics can't say. Thread-safe.
  void AddToReport(raftkvpb::ReportResponse* report) const;

  BackupTransfers& backups() { return backups_; }
  Merges& merges() { return merges_; }
  const SpaceWatch& space() const { return space_; }

 private:
  SpaceWatchHooks HooksForSpace();
  LayoutMigrationHooks HooksForMigration();
  ReplicaCheckHooks HooksForReplicaCheck();
  AutoCompactorHooks HooksForAutoCompactor();
  SessionLimitsHooks HooksForSessionLimits();
  UpkeepHooks HooksForUpkeep();
  TimekeeperHooks HooksForTimekeeper();
  void KeepTime();
  void WarmUp();
  TokenUseSync::Options OptionsForTokenUses();
  void AddPeriodicJobs();
  void WatchSpace(PeriodicJobs::Clock::time_point now);
  void RemoveBrokenBackups(PeriodicJobs::Clock::time_point now);

  const ServerOptions& options_;
  const MemberIdentity& identity_;
  Member* const member_;
  NodeApi* const api_;
  const Dialer& peers_;
  Metrics* const metrics_;
  std::atomic<bool> stopping_{false};
  std::atomic<bool> is_warming_up_{false};

  BackupTransfers backups_;
  SpaceWatch space_;
  std::optional<ContinuousBackup> continuous_backup_;
  Timekeeper timekeeper_;
  Upkeep upkeep_;
  Merges merges_;
  LayoutMigration migration_;
  ReplicaCheck replica_check_;
  AutoCompactor auto_compactor_;
  KeyCounter key_counter_;
  std::optional<SessionLimitsRequest> session_limits_;  // empty: the flags ask for nothing
  TokenUseSync token_use_sync_;
  MemoryKeeper memory_;
  PeriodicJobs periodic_;  // last, because its jobs use the others
};

}  // namespace raftkv::server
