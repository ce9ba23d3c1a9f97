// Holds the request path, and the services that applications use: keys, watches, leases, locks, logins
// and their rules. raftkvd and the simulator both run it.
#pragma once

#include <deque>
#include <functional>

#include "server/admission/admission.h"
#include "server/api/auth_api.h"
#include "server/api/gate.h"
#include "server/api/kv_api.h"
#include "server/api/lease_api.h"
#include "server/api/locks/election_api.h"
#include "server/api/locks/lock_api.h"
#include "server/api/methods.h"
#include "server/api/quotas/rules_api.h"
#include "server/api/ranges/range_stream.h"
#include "server/api/request_path.h"
#include "server/api/watch_api.h"
#include "server/config/member_identity.h"
#include "server/config/options.h"

namespace raftkv::server {

// Returns the limits of watches that follow from a node's flags and its memory.
WatchHubOptions WatchOptions(const ServerOptions& options, MemoryBudget* memory);

// Thread-safe.
struct ClientServices {
  struct Parts {
    store::KvStore* store = nullptr;
    RaftAccess* raft = nullptr;
    LeaseLoop* lease_loop = nullptr;
    const rpc::EventLoop* event_loop = nullptr;  // null: clients have loops of their own
    WorkerPool* readers = nullptr;               // for small work that may wait for the disk
    ReadLanes* lanes = nullptr;                  // for reads that may be large
    Logins* logins = nullptr;
    AuditLog* audit = nullptr;  // null: there is none
    MemoryBudget* memory = StandaloneBudget();
    KvApi::WhenCompacted when_compacted;
    std::function<bool()> has_replayed_rights;  // as in Gate::Parts
    WatchHubOptions watch;
  };

  // Keeps the parts, which must outlive this object. Set `methods` and start the loop of `watch` next.
  ClientServices(const ServerOptions& options, const MemberIdentity& identity, const Parts& parts);
  ~ClientServices() { StopThreads(); }

  // These threads may still be ending a stream or a read, and so using the services. Idempotent.
  void StopThreads() {
    local_events.Stop();
    history.Stop();
    watch.loop().Stop();
  }

  // Ends all watch and lease renewal streams, including those that are opened later. They would
  // otherwise go on for ever.
  void StopStreams() {
    lock_retries.Stop();
    watch.StopStreams();
    leases.StopStreams();
  }

  const int txn_ops_max;
  std::deque<CallSpec> stream_specs;  // a stream may outlive the front end's copy of its method
  Methods methods;                    // from call_table.h
  CallMetrics calls;
  ActivityRecorder recorder;
  WorkerPool history{2, "history"};            // reads past changes for watches, in short steps
  WorkerPool local_events{1, "local-events"};  // delivers the events of LocalStream calls
  Admission admission;
  RequestPath path;
  const Gate gate;
  QuotaGuard quotas;
  RulesApi rules;
  KvApi kv;
  RangeStreamApi range_streams{&gate, &methods};
  WatchApi watch;
  LeaseApi leases;
  AuthApi auth;
  RetryQueue lock_retries;
  const QueueParts queue_parts{&path, &gate, &methods, &local_events, &lock_retries};
  LockApi locks{&queue_parts};
  ElectionApi elections{&queue_parts};
};

}  // namespace raftkv::server
