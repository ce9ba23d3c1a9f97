// Serves everything that clients and administrators can ask of a node.
#pragma once

#include <chrono>

#include "common/machine/memory_budget.h"
#include "common/membership.h"
#include "common/worker_pool.h"
#include "server/api/admission/lease_room.h"
#include "server/api/alarms.h"
#include "server/api/auth_api.h"
#include "server/api/cluster_api.h"
#include "server/api/gate.h"
#include "server/api/kv_api.h"
#include "server/api/lease_api.h"
#include "server/api/locks/election_api.h"
#include "server/api/locks/lock_api.h"
#include "server/api/maintenance_api.h"
#include "server/api/methods.h"
#include "server/api/monitor/activity_api.h"
#include "server/api/monitor_api.h"
#include "server/api/quotas/rules_api.h"
#include "server/api/ranges/range_stream.h"
#include "server/api/request_path.h"
#include "server/api/revision_api.h"
#include "server/api/watch_api.h"
#include "server/config/member_identity.h"
#include "server/config/options.h"
#include "server/net/member_client.h"

namespace raftkv::server {

// Owns the API classes and what they share. Thread-safe.
class NodeApi {
 public:
  struct Parts {
    store::Engine* engine = nullptr;
    store::KvStore* store = nullptr;
    store::ApplyLoop* apply_loop = nullptr;
    RaftLoop* raft_loop = nullptr;
    LeaseLoop* lease_loop = nullptr;
    const rpc::EventLoop* event_loop = nullptr;  // null: clients have loops of their own
    WorkerPool* readers = nullptr;               // for small work that may wait for the disk
    ReadLanes* lanes = nullptr;                  // for reads that may be large
    WorkerPool* background = nullptr;            // one thread, for what takes long and can wait
    MemberClient members = {};
    Logins* logins = nullptr;
    AuditLog* audit = nullptr;  // null: there is none
    CollectMetrics metrics = nullptr;
    CompleteReport complete_report = nullptr;
    Index last_rights_change = {};  // see store::LogSummary
    EventJournal* journal = nullptr;
    MemoryBudget* memory = StandaloneBudget();
  };
  // Keeps the parts, which must outlive this object. `base` is as for ClusterApi.
  NodeApi(const ServerOptions& options, const MemberIdentity& identity, const Parts& parts,
          MaintenanceWork work, Membership base);
  // These threads may still be ending a stream or a read, and so using the API classes.
  ~NodeApi() {
    activity_.Stop();
    local_events_.Stop();
    history_.Stop();
  }

  Alarms& alarms() { return alarms_; }
  ActivityApi& activity() { return activity_; }
  ActivityRecorder& recorder() { return recorder_; }
  QuotaGuard& quotas() { return quotas_; }
  KvApi& kv() { return kv_; }
  ClusterApi& cluster() { return cluster_; }
  MaintenanceApi& maintenance() { return maintenance_; }
  RevisionApi& revisions() { return revisions_; }
  WatchApi& watch() { return watch_; }
  LeaseApi& leases() { return leases_; }
  RetryQueue& lock_retries() { return lock_retries_; }
  const Methods& methods() const { return methods_; }
  const CallMetrics& calls() const { return calls_; }
  RateLimiter& limiter() { return limiter_; }
  // Returns the pool that delivers the events of LocalStream calls.
  WorkerPool* local_events() { return &local_events_; }

  // Returns an error if scans are stuck, or if a small read would have to wait longer than
  // `patience`. Blocks for that long at most.
  Status CheckReads(std::chrono::milliseconds patience) const;

  // Ends all watch and lease renewal streams, including those that are opened later. They would
  // otherwise go on for ever.
  void StopStreams() {
    lock_retries_.Stop();
    watch_.StopStreams();
    leases_.StopStreams();
  }
  // Waits for administrative calls under way; what they wait for must end by itself. Idempotent.
  void Stop() {
    activity_.Stop();
    admin_.Stop();
    quotas_.Stop();
  }

 private:
  // Says how a method is used. A row combines these with |.
  enum Use : unsigned {
    kRead = 0,
    kChange = 1,      // see Method::changes
    kFrequent = 2,    // see Method::is_frequent
    kProbe = 4,       // see Method::is_probe
    kWhileStuck = 8,  // a stuck member serves every request of this method
    kRelayed = 16,    // see Method::is_relayed
    kOrdered = 32,    // see Method::keeps_order
  };

  Methods MakeMethods();
  // Returns a method with one request and one answer. The gate checks each call before `method` of
  // `api` serves it.
  template <typename Api, typename Request, typename Response>
  Method Unary(std::string_view path, GatewayPaths gateway_paths, unsigned use, Api* api,
               void (Api::*method)(Request, const RequestContext&, Done<Response>));
  // Returns a method that exchanges messages with its client. Such a method asks the gate itself,
  // because each message may need other rights.
  template <typename Request, typename Api>
  Method TwoWay(std::string_view path, GatewayPaths gateway_paths, bool streams, Api* api,
                void (Api::*method)(StreamCall*));
  void Snapshot(ServerCall* call);

  WorkerPool* const readers_;
  ReadLanes* const lanes_;
  MemoryBudget* const memory_;
  LeaseRoom lease_room_{memory_};
  const bool sends_etcd_snapshots_;
  CallMetrics calls_;
  ActivityRecorder recorder_;
  WorkerPool history_{2, "history"};  // reads past changes for watches, in short steps
  WorkerPool local_events_{1, "local-events"};
  WorkerPool admin_;  // for calls that may take long: members, backups, defragmentation
  Alarms alarms_;
  RequestPath path_;
  const Gate gate_;
  QuotaGuard quotas_;
  RulesApi rules_;
  KvApi kv_;
  RangeStreamApi range_streams_{&gate_, &methods_};
  ClusterApi cluster_;
  MaintenanceApi maintenance_;
  WatchApi watch_;
  LeaseApi leases_;
  AuthApi auth_;
  MonitorApi monitor_;
  RateLimiter limiter_;
  ActivityApi activity_;
  RevisionApi revisions_;
  RetryQueue lock_retries_;
  const QueueParts queue_parts_;
  LockApi locks_{&queue_parts_};
  ElectionApi elections_{&queue_parts_};
  const Methods methods_;
};

}  // namespace raftkv::server
