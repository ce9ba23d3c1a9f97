// Says which metrics each part of a node has. Whoever creates a part calls its AddMetrics, so the
// parts themselves need not know Prometheus.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "common/worker_pool.h"
#include "server/admission/rooms/memory_budget.h"
#include "server/admission/rooms/scan_scheduler.h"
#include "server/auth/audit_log.h"
#include "server/auth/logins.h"
#include "server/backup/continuous_backup.h"
#include "server/loop/lease_loop.h"
#include "server/loop/raft_loop.h"
#include "server/metrics/metrics.h"
#include "server/net/descriptors.h"
#include "server/snapshot/snapshot_receiver.h"
#include "server/snapshot/snapshot_sender.h"
#include "server/upkeep/replica_check.h"
#include "server/upkeep/upkeep.h"
#include "server/watch/watch_hub.h"
#include "store/apply_loop.h"
#include "store/engine/engine.h"
#include "store/kv_store.h"
#include "tls/certificate_files.h"
#include "wal/log_writer.h"

namespace raftkv::server {

void AddMetrics(Metrics* metrics, const RaftLoop* loop);
void AddMetrics(Metrics* metrics, const LeaseLoop* loop);
void AddMetrics(Metrics* metrics, const store::ApplyLoop* loop);
void AddMetrics(Metrics* metrics, const wal::LogWriter* writer);
void AddMetrics(Metrics* metrics, const std::string& queue, const WorkerPool* pool);
void AddMetrics(Metrics* metrics, const SnapshotSender* sender);
void AddMetrics(Metrics* metrics, const SnapshotReceiver* receiver);
void AddMetrics(Metrics* metrics, store::KvStore* state);
void AddMetrics(Metrics* metrics, store::Engine* engine);
void AddMetrics(Metrics* metrics, store::Engine* engine, const SpaceWatch* space);
void AddMetrics(Metrics* metrics, const Upkeep* upkeep);
void AddMetrics(Metrics* metrics, const ReplicaCheck* check);
void AddMetrics(Metrics* metrics, const ContinuousBackup* backup, const BackupOptions& options);
void AddMetrics(Metrics* metrics, const std::function<WatchStats()>& read_stats);
void AddMetrics(Metrics* metrics, const std::function<ScanStats()>& read_stats);
void AddMetrics(Metrics* metrics, const MemoryBudget* memory);
void AddMetrics(Metrics* metrics, const Logins* logins);
void AddMetrics(Metrics* metrics, const AuditLog* audit);
void AddMetrics(Metrics* metrics, const std::string& from, const ConnectionLimit* limit);
void AddMetrics(Metrics* metrics, const std::string& port,
                const tls::CertificateFiles* files);  // null: no TLS

// Returns the histogram of how long `task` takes.
prometheus::Histogram* UpkeepDurations(Metrics* metrics, UpkeepTask task);

// Sets how many entries this start replays, and how long it took until they were applied.
void SetReplayMetrics(Metrics* out, uint64_t entries, double seconds);

}  // namespace raftkv::server
