// Says which metrics each part of a node has. Whoever owns a part calls its AddMetrics in each scrape,
// so the parts themselves need not know Prometheus.
#pragma once

#include <cstddef>
#include <string>

#include "server/admission/rooms/memory_budget.h"
#include "server/admission/rooms/scan_scheduler.h"
#include "server/auth/audit_log.h"
#include "server/auth/logins.h"
#include "server/backup/continuous_backup.h"
#include "server/jobs/member_jobs.h"
#include "server/loop/lease_loop.h"
#include "server/loop/raft_loop.h"
#include "server/metrics/metrics.h"
#include "server/net/descriptors.h"
#include "server/snapshot/snapshot_receiver.h"
#include "server/snapshot/snapshot_sender.h"
#include "server/upkeep/upkeep.h"
#include "server/watch/watch_hub.h"
#include "store/engine/engine.h"
#include "store/kv_store.h"
#include "tls/certificate_files.h"
#include "wal/log_writer.h"

namespace raftkv::server {

void AddMetrics(Scrape* out, const RaftLoop* loop, NodeId self);
void AddMetrics(Scrape* out, const LeaseLoop* loop);
void AddMetrics(Scrape* out, const wal::LogWriter* writer);
void AddMetrics(Scrape* out, const SnapshotSender* sender);
void AddMetrics(Scrape* out, const SnapshotReceiver* receiver);
void AddMetrics(Scrape* out, store::KvStore* state);
void AddMetrics(Scrape* out, const MemberJobs* jobs);
void AddMetrics(Scrape* out, const ContinuousBackup* backup, const BackupOptions& options);
void AddMetrics(Scrape* out, const WatchStats& stats);
void AddMetrics(Scrape* out, const ScanStats& stats);
void AddMetrics(Scrape* out, const MemoryBudget* memory);
void AddMetrics(Scrape* out, const Logins* logins, const AuditLog* audit);  // null: there is none
void AddMetrics(Scrape* out, const std::string& from, const ConnectionLimit* limit);
void AddMetrics(Scrape* out, const std::string& port,
                const tls::CertificateFiles* files);  // null: no TLS
void SetQueueDepth(Scrape* out, const std::string& queue, size_t depth);

// These two may wait for the disk.
Metrics::Source DatabaseMetrics(store::Engine* engine, store::KvStore* state);
void AddSizeMetrics(Scrape* out, store::Engine* engine, const SpaceWatch* space);

// Returns the histogram of how long `task` takes.
prometheus::Histogram* UpkeepDurations(Metrics* metrics, UpkeepTask task);

}  // namespace raftkv::server
