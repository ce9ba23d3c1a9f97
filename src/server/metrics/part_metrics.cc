#include "server/metrics/part_metrics.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <map>
#include <optional>
#include <utility>

#include "store/engine/state_size.h"

namespace raftkv::server {
namespace {

const char* TaskName(UpkeepTask task) {
  switch (task) {
    case UpkeepTask::kFlush:
      return "flush";
    case UpkeepTask::kFlushLog:
      return "flush_log";
    case UpkeepTask::kCut:
      return "cut";
    case UpkeepTask::kSpace:
      return "space";
  }
  return "";
}

struct TableBytes {
  double flushed = 0;
  double compacted = 0;
  double last_level = 0;  // the tables among `compacted` that went to the last level
};

// Returns the bytes written by flushes and by compactions. RocksDB counts by level, in GiB. Level 0
// has what flushes write, and what is merged within that level.
TableBytes TableBytesWritten(store::Engine* engine, rocksdb::ColumnFamilyHandle* family) {
  std::map<std::string, std::string> stats;
  if (!engine->db()->GetMapProperty(family, rocksdb::DB::Properties::kCFStats, &stats)) return {};
  const auto bytes = [&stats](const std::string& name) {
    const auto found = stats.find(name);
    constexpr double kGiB = 1024.0 * 1024 * 1024;
    return found == stats.end() ? 0 : std::strtod(found->second.c_str(), nullptr) * kGiB;
  };
  // Tables and blob files are counted apart.
  const auto written = [&bytes](const std::string& level) {
    return bytes("compaction." + level + ".WriteGB") + bytes("compaction." + level + ".WblobGB");
  };
  const double flushed = written("L0");
  const std::string last = std::to_string(engine->db()->NumberLevels(family) - 1);
  return {flushed, std::max(written("Sum") - flushed, 0.0),
          bytes("compaction.L" + last + ".WriteGB")};
}

void CollectRaft(Scrape* out, const RaftStatus& status) {
  out->SetGauge("raftkv_raft_is_leader", "1 while this node leads",
                status.role == raft::Role::kLeader ? 1 : 0);
  for (const auto role : {raft::Role::kFollower, raft::Role::kPreCandidate, raft::Role::kCandidate,
                          raft::Role::kLeader}) {
    out->SetGauge("raftkv_raft_role", "1 for the role this node has, 0 for the others",
                  status.role == role ? 1 : 0, {{"role", std::string(raft::RoleName(role))}});
  }
  out->SetGauge("raftkv_raft_has_leader", "1 while a leader is known",
                status.leader.none() ? 0 : 1);
  out->SetGauge(
      "raftkv_raft_lost_acknowledged",
      "1 while the log lacks entries that this node acknowledged: it does not stand for election",
      status.lost_acknowledged ? 1 : 0);
  out->SetGauge("raftkv_raft_term", "Current term", status.term.value());
  out->SetGauge("raftkv_raft_commit_index", "Highest index known to be committed",
                status.commit.value());
  out->SetGauge("raftkv_raft_first_index", "First index in the log", status.first.value());
  out->SetGauge("raftkv_raft_last_index", "Last index in the log", status.last.value());
  out->SetGauge("raftkv_raft_durable_index", "Highest index known to be on this node's disk",
                status.durable.value());
  out->SetCounter("raftkv_raft_leader_changes_total", "Times a leader became known",
                  status.leader_changes);
  out->SetCounter("raftkv_raft_proposals_total", "Entries proposed by this node as leader",
                  status.proposals);
  out->SetCounter("raftkv_raft_proposals_failed_total",
                  "Client writes that ended without a result from apply", status.proposals_failed);
  out->SetGauge("raftkv_raft_proposals_pending", "Client writes that wait for their outcome",
                status.proposals_pending + status.requests.writes_waiting);
  out->SetGauge("raftkv_writes_waiting", "Client writes that wait for their fair share of the log",
                status.requests.writes_waiting);
  out->SetCounter("raftkv_writes_delayed_total", "Client writes that found the log busy",
                  status.requests.writes_delayed);
  out->SetGauge("raftkv_write_window_bytes",
                "How much of clients' writes may be in the log at once",
                status.requests.window_bytes);
  out->SetCounter("raftkv_requests_refused_total",
                  "Writes and linearizable reads refused because too many were in progress",
                  status.requests.refused);
  out->SetGauge("raftkv_apply_lag_seconds",
                "Time for which a committed entry has been waiting to be applied",
                std::chrono::duration<double>(status.apply_lag).count());
  out->SetCounter("raftkv_raft_forwarded_total", "Client writes sent on to the leader",
                  status.forwarded);
  out->SetCounter("raftkv_raft_reads_total", "Linearizable reads confirmed", status.reads);
  out->SetCounter("raftkv_peer_batches_dropped_total",
                  "Peer batches dropped because too many waited", status.peer_batches_dropped);
  out->SetGauge("raftkv_log_entries", "Entries in the Raft log",
                status.last.value() + 1 - status.first.value());
  out->SetCounter("raftkv_log_cuts_total", "Times the beginning of the log was cut off",
                  status.log_cuts);
  out->SetCounter("raftkv_snapshots_installed_total", "Snapshots that took the place of this state",
                  status.snapshots_installed);
  for (const raft::PeerStatus& peer : status.peers) {
    out->SetGauge("raftkv_raft_peer_match_index", "Highest index a follower is known to hold",
                  peer.match.value(), {{"peer", std::to_string(peer.id.value())}});
  }
}

void CollectHealth(Scrape* out, Health health, const RaftStatus& status) {
  for (int i = 0; i <= static_cast<int>(HealthState::kCutOff); ++i) {
    const auto state = static_cast<HealthState>(i);
    out->SetGauge("raftkv_health_state",
                  "1 for the state of this member's health, 0 for the others",
                  health.state == state ? 1 : 0, {{"state", std::string(NameOf(state))}});
  }
  for (int i = 1; i <= static_cast<int>(HealthCause::kMajorityUnheard); ++i) {
    const auto cause = static_cast<HealthCause>(i);
    out->SetGauge("raftkv_health_cause",
                  "1 for the reason why the state is not ok, 0 for the others",
                  health.cause == cause ? 1 : 0, {{"cause", std::string(NameOf(cause))}});
  }
  out->SetCounter("raftkv_health_hand_overs_total",
                  "Times this member asked another to lead, because it was slow or stuck",
                  status.hand_overs);
}

// A member's site and, at the leader, how far the standbys are behind.
void CollectSites(Scrape* out, const RaftStatus& status, NodeId self) {
  if (status.membership == nullptr) return;
  const Membership& members = *status.membership;
  if (const std::string site = members.InfoOf(self).site; !site.empty()) {
    out->SetGauge("raftkv_site_active",
                  "1 while this member's site votes, and 0 while it is a standby",
                  members.IsActive(site) ? 1 : 0, {{"site", site}});
  }
  if (status.standbys == nullptr) return;
  for (const StandbyStatus& standby : *status.standbys) {
    const prometheus::Labels labels{{"member", fmt::format("{:x}", standby.id.value())},
                                    {"site", members.InfoOf(standby.id).site}};
    out->SetGauge("raftkv_standby_lag_seconds",
                  "Age of the oldest committed entry that a standby lacks",
                  std::chrono::duration<double>(standby.lag).count(), labels);
    out->SetGauge("raftkv_standby_lag_entries", "Committed entries that a standby lacks",
                  standby.entries_behind, labels);
    out->SetGauge("raftkv_standby_ready", "1 while a standby is healthy and could vote at once",
                  standby.is_ready ? 1 : 0, labels);
  }
}

}  // namespace

void SetQueueDepth(Scrape* out, const std::string& queue, size_t depth) {
  out->SetGauge("raftkv_queue_depth", "Items that wait in a queue", depth, {{"queue", queue}});
}

void AddMetrics(Scrape* out, const RaftLoop* loop, NodeId self) {
  const RaftStatus status = loop->status();
  CollectRaft(out, status);
  CollectHealth(out, loop->HealthFromOutside(), status);
  CollectSites(out, status, self);
  out->SetGauge("raftkv_feature_level", "What all members understand; lower while some are older",
                loop->feature_level());
  out->SetGauge("raftkv_raft_is_learner", "1 while this node has no vote", loop->votes() ? 0 : 1);
  SetQueueDepth(out, "raft", loop->queue_depth());
}

void AddMetrics(Scrape* out, const LeaseLoop* loop) {
  const LeaseStats stats = loop->stats();
  out->SetGauge("raftkv_leases", "Leases whose deadlines this node keeps; 0 unless it leads",
                stats.leases);
  out->SetGauge("raftkv_leases_overdue", "Leases past their deadline that have yet to be deleted",
                stats.overdue);
  out->SetCounter("raftkv_lease_renewals_total", "Renewals that this node granted as the leader",
                  stats.renewals);
  out->SetCounter("raftkv_leases_expired_total", "Leases that this node ended as the leader",
                  stats.expired);
}

void AddMetrics(Scrape* out, const wal::LogWriter* writer) {
  const wal::LogWriterStats log = writer->stats();
  out->SetCounter("raftkv_log_syncs_total", "Syncs of the Raft log", log.syncs);
  out->SetCounter("raftkv_log_entries_total", "Entries written", log.entries);
  out->SetCounter("raftkv_log_bytes_total", "Bytes of entries written", log.bytes);
  SetQueueDepth(out, "log_writer", writer->queue_depth());
}

void AddMetrics(Scrape* out, const ScanStats& stats) {
  SetQueueDepth(out, "scanners", stats.paused + stats.waiting);
  for (const auto& [state, scans] :
       {std::pair("running", stats.running), std::pair("paused", stats.paused),
        std::pair("waiting", stats.waiting)}) {
    out->SetGauge("raftkv_scans", "Large reads under way", scans, {{"state", state}});
  }
  for (const auto& [state, bytes] :
       {std::pair("gathered", stats.gathered_bytes), std::pair("unsent", stats.unsent_bytes)}) {
    out->SetGauge("raftkv_scan_memory_bytes", "Memory for the answers of large reads", bytes,
                  {{"state", state}});
  }
  out->SetCounter("raftkv_scan_slices_total", "Slices that large reads have run", stats.slices);
  out->SetCounter("raftkv_scans_refused_total",
                  "Large reads that were refused for load or for their size", stats.refused);
  out->SetGauge("raftkv_scan_last_too_large_timestamp_seconds",
                "When a read was last refused for its size; 0: never", stats.last_too_large_s);
  out->SetGauge("raftkv_scan_spilled_bytes", "Temporary files that hold responses to large reads",
                stats.spilled_bytes);
}

void AddMetrics(Scrape* out, const SnapshotSender* sender) {
  const TransferStats sent = sender->stats();
  out->SetCounter("raftkv_snapshots_sent_total", "Snapshots delivered to other members",
                  sent.completed);
  out->SetCounter("raftkv_snapshots_send_failed_total", "Snapshots that were not delivered",
                  sent.failed);
  out->SetCounter("raftkv_snapshot_sent_bytes_total", "Bytes of snapshots sent", sent.bytes);
  out->SetCounter("raftkv_snapshot_send_seconds_total", "Time it took to deliver snapshots",
                  sent.seconds);
}

void AddMetrics(Scrape* out, const SnapshotReceiver* receiver) {
  const TransferStats received = receiver->stats();
  out->SetCounter("raftkv_snapshots_received_total", "Snapshots received whole and verified",
                  received.completed);
  out->SetCounter("raftkv_snapshots_receive_failed_total", "Snapshots refused on the way",
                  received.failed);
  out->SetCounter("raftkv_snapshot_received_bytes_total", "Bytes of snapshots received",
                  received.bytes);
  out->SetCounter("raftkv_snapshot_receive_seconds_total", "Time it took to receive snapshots",
                  received.seconds);
}

void AddMetrics(Scrape* out, store::KvStore* state) {
  Metric& keys =
      out->Declare(Scrape::Type::Gauge, "raftkv_keys", "Live keys; absent until they are counted");
  if (const std::optional<int64_t> total = state->key_total())
    keys.Set(static_cast<double>(*total));
  const store::AppliedRecord applied = state->applied();
  out->SetGauge("raftkv_applied_index", "Index of the last entry applied",
                applied.position.index.value());
  out->SetGauge("raftkv_revision", "Current revision of the store", applied.revision);
  out->SetGauge("raftkv_compact_revision", "Reads below this revision are refused",
                applied.compact_revision);
  const store::KeyWrites writes = state->key_writes();
  out->SetCounter("raftkv_keys_put_total", "Puts that this member has applied", writes.puts);
  out->SetCounter("raftkv_keys_deleted_total", "Keys that this member has deleted", writes.deletes);
  out->SetGauge("raftkv_sessions", "Client sessions remembered", applied.sessions);
  out->SetGauge("raftkv_sessions_max", "Client sessions remembered at most",
                applied.session_limits.sessions_max);
  out->SetGauge("raftkv_session_ttl_seconds", "How long an idle client session is remembered",
                static_cast<double>(applied.session_limits.ttl_ms) / 1000);
  out->SetGauge("raftkv_auth_enabled", "1 while authentication is on, else 0",
                state->auth_stamp() == 0 ? 0 : 1);
  out->SetGauge("raftkv_auth_revision", "Counts changes of users, roles and permissions",
                state->auth()->revision());
  out->SetGauge("raftkv_live_index_bytes", "Memory of the index of live keys and leases",
                state->live_index_bytes());
  out->SetCounter("raftkv_damaged_reads_total", "Reads that failed because stored data is damaged",
                  state->damaged_reads());
  double alarms[3] = {0, 0, 0};
  for (const etcdserverpb::AlarmMember& alarm : state->Alarms()) {
    if (alarm.alarm() >= 0 && alarm.alarm() < 3) ++alarms[alarm.alarm()];
  }
  for (const auto type : {etcdserverpb::NOSPACE, etcdserverpb::CORRUPT}) {
    out->SetGauge("raftkv_alarms", "Alarms that are raised", alarms[type],
                  {{"alarm", etcdserverpb::AlarmType_Name(type)}});
  }
}

Metrics::Source DatabaseMetrics(store::Engine* engine, store::KvStore* state) {
  return [engine, state, compacted_max = std::map<std::string, double>()](Scrape* out) mutable {
    const auto durable = state->DurableApplied();
    out->SetGauge("raftkv_durable_applied_index",
                  "Index up to which a crash now would need no replay",
                  durable.ok() ? durable->position.index.value() : 0);
    const store::FamilyHandle kv = engine->kv();  // held, because a snapshot may replace it
    for (auto* family : {engine->raft_meta(), engine->raft_log(), kv.get()}) {
      const auto size = [&](const std::string& what, const std::string& property) {
        out->SetGauge("raftkv_rocksdb_bytes", "RocksDB sizes by column family",
                      engine->IntProperty(family, property),
                      {{"family", family->GetName()}, {"what", what}});
      };
      size("memtables", "rocksdb.cur-size-all-mem-tables");
      size("sst", "rocksdb.total-sst-files-size");
      size("blob", "rocksdb.total-blob-file-size");
      size("live", "rocksdb.estimate-live-data-size");
      size("pending_compaction", "rocksdb.estimate-pending-compaction-bytes");
      size("table_readers", "rocksdb.estimate-table-readers-mem");
      const auto [flushed, compacted, last_level] = TableBytesWritten(engine, family);
      const std::string written = "raftkv_rocksdb_written_bytes_total";
      const std::string help =
          "Bytes of tables and blob files written to disk since the start, by cause";
      out->SetCounter(written, help, flushed, {{"family", family->GetName()}, {"cause", "flush"}});
      // It is the difference of two rounded figures, so a flush can lower it a little.
      double& highest = compacted_max[family->GetName()];
      highest = std::max(highest, compacted);
      out->SetCounter(written, help, highest,
                      {{"family", family->GetName()}, {"cause", "compaction"}});
      out->SetCounter("raftkv_rocksdb_last_level_bytes_total",
                      "Bytes of tables that compactions have written to the last level", last_level,
                      {{"family", family->GetName()}});
    }
    out->SetGauge("raftkv_rocksdb_block_cache_bytes", "Block cache in use",
                  engine->IntProperty(engine->kv().get(), "rocksdb.block-cache-usage"));
    out->SetGauge("raftkv_disk_bytes", "SST, blob and WAL files on disk", engine->DiskBytes());
  };
}

void AddSizeMetrics(Scrape* out, store::Engine* engine, const SpaceWatch* space) {
  const store::StateSize size = store::MeasureState(engine);
  out->SetGauge("raftkv_db_size_bytes", "Size of the applied state, without the Raft log",
                size.Bytes());
  out->SetGauge("raftkv_db_size_in_use_bytes",
                "What a defragmentation would leave of it, estimated", size.BytesInUse());
  out->SetGauge("raftkv_db_quota_bytes", "The size at which this member would raise NOSPACE",
                space->SizeLimit(size.Bytes()));
}

void AddMetrics(Scrape* out, const MemberJobs* jobs) {
  out->SetGauge("raftkv_free_space_bytes", "Free space of the data directory's file system",
                jobs->space().free_bytes());
  if (const std::optional<Inodes> inodes = jobs->space().inodes()) {
    out->SetGauge("raftkv_free_inodes", "Free inodes of the data directory's file system",
                  inodes->free);
    out->SetGauge("raftkv_reserved_inodes", "With fewer free inodes, this member raises NOSPACE",
                  inodes->reserve);
  }
  out->SetCounter("raftkv_replica_checks_total",
                  "Comparisons of the members' data that were started",
                  jobs->replica_check().started());
  const UpkeepStats stats = jobs->upkeep().stats();
  out->SetCounter("raftkv_kv_flushes_total", "Planned flushes of the applied state", stats.flushes);
  out->SetCounter("raftkv_log_flushes_total", "Planned flushes of the log, which free the WAL",
                  stats.log_flushes);
  out->SetCounter("raftkv_kv_flush_seconds_total", "Time maintenance spent in planned flushes",
                  stats.flush_seconds);
}

void AddMetrics(Scrape* out, const ContinuousBackup* backup, const BackupOptions& options) {
  const BackupStats stats = backup->stats();
  out->SetGauge("raftkv_backup_age_seconds",
                "Age of the newest moment that can be restored; without one, of this process",
                stats.age_seconds);
  out->SetGauge("raftkv_backup_restorable_timestamp_seconds",
                "The newest moment that can be restored; 0 if none is known",
                static_cast<double>(stats.restorable_ms) / 1000);
  out->SetGauge("raftkv_backup_lag_limit_seconds", "How far the backup may be behind",
                static_cast<double>(options.lag_ms) / 1000);
  out->SetGauge("raftkv_backup_read_back_timestamp_seconds",
                "When all that the newest moment needs was last read back; 0 if it was not",
                static_cast<double>(stats.read_back_ms) / 1000);
  out->SetGauge("raftkv_backup_read_back_limit_seconds", "After how long that is overdue",
                2 * static_cast<double>(options.check_every_ms) / 1000 + 3600);
  const auto problems = std::ranges::count(stats.troubles, true, &BackupTrouble::is_problem);
  out->SetGauge("raftkv_backup_problems", "Problems with the backup that this member has now",
                static_cast<double>(problems + (stats.error.empty() ? 0 : 1)));
  out->SetGauge("raftkv_backup_warnings", "Its lesser troubles with the backup",
                static_cast<double>(std::ssize(stats.troubles) - problems));
  out->SetGauge("raftkv_backup_foreign_series",
                "On the leader: series with this cluster's id or addresses, but another history",
                static_cast<double>(stats.foreign.size()));
  out->SetGauge("raftkv_backup_foreign_writers",
                "On the leader: those of these series that a copy of this cluster has written",
                static_cast<double>(
                    std::ranges::count_if(stats.foreign, &backup::ForeignSeries::is_of_copy)));
  out->SetCounter("raftkv_backup_failures_total", "Tries of this member to back up that failed",
                  stats.failures);
  out->SetCounter("raftkv_backup_full_copies_total", "Full copies that this member has written",
                  stats.copies);
  out->SetCounter("raftkv_backup_written_bytes_total",
                  "Bytes of full copies and changes that this member has written", stats.bytes);
}

void AddMetrics(Scrape* out, const WatchStats& stats) {
  out->SetGauge("raftkv_watch_streams", "Streams on which clients watch", stats.streams);
  out->SetGauge("raftkv_watches", "Watches on these streams", stats.watches);
  out->SetGauge("raftkv_watches_behind", "Watches that still have to get past events",
                stats.behind);
  out->SetGauge("raftkv_watch_waiting_bytes", "Size of the events that wait to be sent",
                stats.event_bytes);
  out->SetCounter("raftkv_watches_refused_total",
                  "Watches and their streams that were refused at a limit", stats.refused);
  out->SetCounter("raftkv_watch_events_total", "Events sent to watches", stats.events);
}

void AddMetrics(Scrape* out, const MemoryBudget* memory) {
  out->SetGauge("raftkv_memory_limit_bytes", "The memory limit that the node keeps to",
                memory->limit_bytes());
  out->SetGauge("raftkv_memory_pool_bytes",
                "What scans, writes and connections may take of that limit", memory->pool_bytes());
  out->SetGauge("raftkv_memory_long_keys_bytes", "What stored keys of 8 KiB or more count as",
                memory->used(MemoryBudget::kLongKeys));
  for (const auto& [use, name] :
       {std::pair(MemoryBudget::kScans, "scans"), std::pair(MemoryBudget::kWrites, "writes"),
        std::pair(MemoryBudget::kConnections, "connections"),
        std::pair(MemoryBudget::kRequests, "requests")}) {
    out->SetGauge("raftkv_memory_pool_used_bytes", "What they take of it", memory->used(use),
                  {{"by", name}});
  }
  for (const auto& [use, name] :
       {std::pair(MemoryBudget::kClients, "clients"), std::pair(MemoryBudget::kLeases, "leases"),
        std::pair(MemoryBudget::kUsers, "users"), std::pair(MemoryBudget::kTokens, "tokens")}) {
    out->SetGauge("raftkv_memory_lasting_bytes", "What clients keep in memory, beside the pool",
                  memory->used(use), {{"by", name}});
  }
  for (const auto& [use, name] :
       {std::pair(MemoryBudget::kWrites, "writes"), std::pair(MemoryBudget::kRequests, "requests"),
        std::pair(MemoryBudget::kConnections, "connections"),
        std::pair(MemoryBudget::kClients, "clients"), std::pair(MemoryBudget::kLeases, "leases"),
        std::pair(MemoryBudget::kUsers, "users")}) {
    out->SetCounter("raftkv_memory_refusals_total", "How often the memory limit had no room",
                    memory->refusals().count(MemoryBudget::LimitOf(use)), {{"by", name}});
  }
}

void AddMetrics(Scrape* out, const Logins* logins, const AuditLog* audit) {
  out->SetCounter("raftkv_password_checks_total",
                  "Passwords checked with bcrypt, which costs CPU time", logins->comparisons());
  if (audit == nullptr) return;
  out->SetCounter("raftkv_audit_lines_dropped_total",
                  "Lines of the audit log that were dropped because the disk was too slow",
                  audit->dropped());
}

void AddMetrics(Scrape* out, const std::string& from, const ConnectionLimit* limit) {
  out->SetCounter("raftkv_connections_refused_total",
                  "Connections closed at once, because too many files and connections were open",
                  limit->refused(), {{"from", from}});
}

void AddMetrics(Scrape* out, const std::string& port, const tls::CertificateFiles* files) {
  if (files == nullptr || files->current()->identity_pem.empty()) return;
  out->SetGauge("raftkv_" + port + "_certificate_expiry_seconds",
                "When the certificate of this port expires, since 1970",
                UnixSeconds(files->current()->expiry));
}

prometheus::Histogram* UpkeepDurations(Metrics* metrics, UpkeepTask task) {
  return metrics->Durations(
      "raftkv_maintenance_duration_seconds",
      "Time of one piece of upkeep; of a cut, how long the log writer was held up",
      {{"task", TaskName(task)}});
}

}  // namespace raftkv::server
