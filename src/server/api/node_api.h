// Serves everything that clients and administrators can ask of a node.
#pragma once

#include <chrono>

#include "common/membership.h"
#include "common/worker_pool.h"
#include "server/activity/refusal_log.h"
#include "server/api/client_services.h"
#include "server/api/cluster_api.h"
#include "server/api/maintenance_api.h"
#include "server/api/monitor/activity_api.h"
#include "server/api/monitor/monitor_api.h"
#include "server/api/revision_api.h"
#include "server/config/member_identity.h"
#include "server/config/options.h"
#include "server/loop/raft_loop.h"
#include "server/net/member_client.h"
#include "store/apply_loop.h"

namespace raftkv::server {

// Owns the API classes and what they share. Thread-safe.
class NodeApi {
 public:
  // The constructor fills in `raft`, `when_compacted`, `has_replayed_rights` and `watch`.
  struct Parts : ClientServices::Parts {
    store::Engine* engine = nullptr;
    store::ApplyLoop* apply_loop = nullptr;
    RaftLoop* raft_loop = nullptr;
    WorkerPool* background = nullptr;  // one thread, for what takes long and can wait
    MemberClient members = {};
    CollectMetrics metrics = nullptr;
    CompleteReport complete_report = nullptr;
    Index last_rights_change = {};  // see store::LogSummary
    EventJournal* journal = nullptr;
  };
  // Keeps the parts, which must outlive this object. `base` is as for ClusterApi.
  NodeApi(const ServerOptions& options, const MemberIdentity& identity, const Parts& parts,
          MaintenanceWork work, Membership base);
  // These threads may still be ending a stream or a read, and so using the API classes.
  ~NodeApi() {
    activity_.Stop();
    clients_.StopThreads();
  }

  const RequestPath& path() const { return clients_.path; }
  RequestPath& path() { return clients_.path; }
  ActivityApi& activity() { return activity_; }
  ActivityRecorder& recorder() { return clients_.recorder; }
  QuotaGuard& quotas() { return clients_.quotas; }
  KvApi& kv() { return clients_.kv; }
  ClusterApi& cluster() { return cluster_; }
  MaintenanceApi& maintenance() { return maintenance_; }
  WatchApi& watch() { return clients_.watch; }
  LeaseApi& leases() { return clients_.leases; }
  RetryQueue& lock_retries() { return clients_.lock_retries; }
  const Methods& methods() const { return clients_.methods; }
  const CallMetrics& calls() const { return clients_.calls; }
  Admission& admission() { return clients_.admission; }
  RefusalLog& refusal_log() { return refusal_log_; }
  WorkerPool* local_events() { return &clients_.local_events; }

  // Returns an error if scans are stuck, or if a small read would have to wait longer than
  // `patience`. Blocks for that long at most.
  Status CheckReads(std::chrono::milliseconds patience) const;

  void StopStreams() { clients_.StopStreams(); }
  // Waits for administrative calls under way; what they wait for must end by itself. Idempotent.
  void Stop() {
    activity_.Stop();
    admin_.Stop();
    clients_.quotas.Stop();
  }

 private:
  ClientServices::Parts PartsForClients(const ServerOptions& options, NodeId self,
                                        const Parts& parts);
  void Snapshot(const CallSpec& spec, ServerCall* call);

  WorkerPool* const readers_;
  ReadLanes* const lanes_;
  const bool sends_etcd_snapshots_;
  WorkerPool admin_;  // for calls that may take long: members, backups, defragmentation
  ClientServices clients_;
  RefusalLog refusal_log_;
  ClusterApi cluster_;
  MaintenanceApi maintenance_;
  MonitorApi monitor_;
  ActivityApi activity_;
  RevisionApi revisions_;
};

}  // namespace raftkv::server
