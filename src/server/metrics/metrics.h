// Collects the metrics that a node exports to Prometheus. docs/reference/metrics.md lists their names.
#pragma once

#include <prometheus/histogram.h>
#include <prometheus/registry.h>

#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "common/worker_pool.h"
#include "server/auth/audit_log.h"
#include "server/auth/logins.h"
#include "server/loop/lease_loop.h"
#include "server/loop/raft_loop.h"
#include "server/metrics/call_metrics.h"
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

// All functions are thread-safe. Histograms are updated as events happen; all other values are read
// when Collect is called.
class Metrics {
 public:
  Metrics();

  void ObserveSync(uint64_t microseconds);
  void ObserveApply(uint64_t microseconds);
  void ObserveUpkeep(UpkeepTask task, double seconds);

  // Sets how many entries this start replayed, and how long it took until they were applied.
  void SetReplay(uint64_t entries, double seconds);

  // Points to the sources of the values. All must outlive the last call of Text.
  struct Sources {
    store::Engine* engine = nullptr;
    store::KvStore* store = nullptr;
    store::ApplyLoop* apply_loop = nullptr;
    wal::LogWriter* log_writer = nullptr;
    RaftLoop* raft_loop = nullptr;
    LeaseLoop* lease_loop = nullptr;
    WorkerPool* readers = nullptr;
    Upkeep* maintenance = nullptr;
    const SpaceWatch* space = nullptr;
    ReplicaCheck* replica_check = nullptr;
    SnapshotSender* snapshot_sender = nullptr;
    SnapshotReceiver* snapshot_receiver = nullptr;
    const ConnectionLimit* client_connections = nullptr;
    const ConnectionLimit* peer_connections = nullptr;
    const Logins* logins = nullptr;
    const AuditLog* audit = nullptr;  // null: there is none
    WatchStats watches;
    const CallMetrics* calls = nullptr;
    const tls::CertificateFiles* client_certificates = nullptr;  // null: no TLS
    const tls::CertificateFiles* peer_certificates = nullptr;    // null: no TLS
  };

  // Returns the current values. May wait for the disk.
  std::vector<prometheus::MetricFamily> Collect(const Sources& sources);
  // Returns the current values in the Prometheus text format, under etcd's names too.
  std::string Text(const Sources& sources);

 private:
  void CollectRaft(const RaftStatus& status);
  void CollectLeases(const LeaseStats& stats);
  void CollectWatches(const WatchStats& stats);
  void CollectAuth(const Sources& sources);
  void CollectStorage(const Sources& sources);
  void CollectMaintenance(const Sources& sources);
  void CollectTransfers(const TransferStats& sent, const TransferStats& received);
  void CollectConnections(const Sources& sources);
  void CollectProcess();
  void SetGauge(const std::string& name, const std::string& help, double value,
                const prometheus::Labels& labels = {});
  // Raises a counter to `total`, which is counted elsewhere.
  void SetCounter(const std::string& name, const std::string& help, double total,
                  const prometheus::Labels& labels = {});

  std::mutex mutex_;  // one scrape at a time
  prometheus::Registry registry_;
  prometheus::Histogram* sync_seconds_;
  prometheus::Histogram* apply_seconds_;
  std::map<UpkeepTask, prometheus::Histogram*> upkeep_seconds_;
  std::vector<prometheus::Gauge*> peer_matches_;  // the gauges that the last scrape set
};

}  // namespace raftkv::server
