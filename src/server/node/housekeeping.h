// Runs the member's jobs (server/jobs) on threads, and adds those that only a serving node has: for
// its memory, its clients and its metrics.
#pragma once

#include "server/api/node_api.h"
#include "server/jobs/member_jobs.h"
#include "server/metrics/metrics.h"
#include "server/node/member.h"
#include "server/node/memory_keeper.h"
#include "server/node/thread_executor.h"
#include "server/snapshot/backup_transfers.h"
#include "server/space/compaction_rhythm.h"
#include "server/upkeep/token_use_sync.h"

namespace raftkv::server {

// One thread starts and stops it.
class Housekeeping {
 public:
  // All arguments must outlive this object. `peers` connects to other members. `backup_place` is
  // null if there is no continuous backup.
  Housekeeping(const ServerOptions& options, Member* member, NodeApi* api, Tokens* tokens,
               const Dialer& peers, backup::Place* backup_place, start::RollbackGuard* rollbacks,
               Metrics* metrics);

  void Start();
  // Stops all work, except the backup and recording when login tokens were last used. May wait for a
  // flush. Idempotent.
  void Stop();
  // Saves that record a last time. Call it when no client is served any more. Idempotent.
  void StopSavingTokenUses() { token_use_sync_.Stop(); }
  // Likewise ships the last writes to the continuous backup, which may take seconds.
  void FinishBackup();

  // Adds what metrics can't say. Thread-safe.
  void AddToReport(raftkvpb::ReportResponse* report) const;

  BackupTransfers& backups() { return backups_; }
  MemberJobs& jobs() { return jobs_; }

 private:
  MemberJobs::Setup SetupForJobs(backup::Place* backup_place, start::RollbackGuard* rollbacks,
                                 Metrics* metrics);
  TokenUseSync::Options OptionsForTokenUses(const Dialer& peers);
  void RemoveBrokenBackups(Executor::Time now);

  const ServerOptions& options_;
  const std::map<std::string, std::string> shared_settings_;
  const MemberIdentity& identity_;
  Member* const member_;
  NodeApi* const api_;

  BackupTransfers backups_;
  TokenUseSync token_use_sync_;
  MemoryKeeper memory_;
  CompactionRhythm compactions_;
  Executor::Time next_refusals_;
  ThreadExecutor executor_;
  MemberJobs jobs_;  // last, because its threads use the others
};

}  // namespace raftkv::server
