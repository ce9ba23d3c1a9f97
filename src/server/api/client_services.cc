#include "server/api/client_services.h"

namespace raftkv::server {

WatchHubOptions WatchOptions(const ServerOptions& options, MemoryBudget* memory) {
  constexpr size_t kOverheadBytes = 512 * 1024;  // as in etcd, whose clients expect such parts
  WatchHubOptions watch;
  watch.progress_interval = std::chrono::milliseconds(options.watch_progress_interval_ms);
  watch.limits.fragment_bytes = options.max_request_bytes + kOverheadBytes;
  watch.watches_max = options.max_watches;
  watch.memory = memory;
  watch.limits.may_borrow = [usual = watch.limits.events_bytes_max, memory](size_t half_bytes) {
    return WatchRoom::MayLendToEvents(*memory, usual, half_bytes);
  };
  return watch;
}

ClientServices::ClientServices(const ServerOptions& options, const MemberIdentity& identity,
                               const Parts& parts)
    : txn_ops_max(static_cast<int>(options.max_txn_ops)),
      recorder(options.slow),
      admission(parts.store, parts.memory,
                [this](const Credentials& credentials) {
                  RequestContext context;
                  context.credentials = credentials;
                  gate.Recognize(&context);
                  return context.caller ? context.caller->user : std::string();
                }),
      path({identity.cluster_id, identity.id, options.max_request_bytes}, parts.store, &admission,
           parts.raft, parts.event_loop, parts.readers, parts.lanes),
      gate({&path, parts.store, parts.logins, parts.audit, parts.readers, txn_ops_max,
            parts.has_replayed_rights}),
      quotas(&path, parts.store, parts.lanes),
      rules(&path, parts.store, &quotas),
      kv(&path, parts.store, parts.when_compacted, parts.lanes, &quotas),
      watch({&path, &gate, parts.store, parts.raft, &history, &recorder}, parts.watch,
            std::chrono::milliseconds(options.election_timeout_ms)),
      leases(identity.id, std::chrono::milliseconds(options.election_timeout_ms),
             {&path, &gate, parts.store, parts.raft, parts.lease_loop, parts.readers, &recorder}),
      auth(&path, parts.store, parts.logins, parts.readers) {}

}  // namespace raftkv::server
