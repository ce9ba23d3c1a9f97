// etcd's Cluster service: the members of the cluster, their addresses, and changes of them.
#pragma once

#include <atomic>
#include <mutex>
#include <vector>

#include "common/membership.h"
#include "rpc.pb.h"
#include "server/api/gate.h"
#include "server/api/request_context.h"
#include "server/api/request_path.h"
#include "server/config/options.h"
#include "server/net/dialer.h"
#include "store/kv_store.h"

namespace raftkv::server {

// Thread-safe; nothing here blocks.
class ClusterApi {
 public:
  // All pointers must outlive it. `base` is the configuration before the first configuration entry
  // that was applied. Calls to the leader block, so they run on `admin`; `dialer` connects to it.
  ClusterApi(const ServerOptions& options, RequestPath* path, const Gate* gate,
             store::KvStore* store, RaftLoop* raft_loop, WorkerPool* readers, WorkerPool* admin,
             Dialer dialer, Membership base);

  // Linearizable unless the request says otherwise.
  void MemberList(etcdserverpb::MemberListRequest request, const RequestContext& context,
                  Done<etcdserverpb::MemberListResponse> done);
  // Only the leader can say whether a change is safe, so the other members ask it.
  void MemberAdd(etcdserverpb::MemberAddRequest request, const RequestContext& context,
                 Done<etcdserverpb::MemberAddResponse> done);
  void MemberRemove(etcdserverpb::MemberRemoveRequest request, const RequestContext& context,
                    Done<etcdserverpb::MemberRemoveResponse> done);
  void MemberUpdate(etcdserverpb::MemberUpdateRequest request, const RequestContext& context,
                    Done<etcdserverpb::MemberUpdateResponse> done);
  void MemberPromote(etcdserverpb::MemberPromoteRequest request, const RequestContext& context,
                     Done<etcdserverpb::MemberPromoteResponse> done);

  // Returns the configuration as of the applied position.
  Membership AppliedConfiguration() const;
  // A snapshot that replaces the state brings a new base; see the constructor.
  void SetBase(const Membership& base);
  // Returns the members of a configuration, with what each has published about itself.
  std::vector<etcdserverpb::Member> Describe(const Membership& membership) const;

  // Returns the feature level that all members of the configuration in force have, as they have
  // published it (store/records/command.h). Members that have never run here don't count: nobody
  // could be granted a lease while one that was added has yet to start. It does not fall below what
  // the log already holds. Reads the store.
  uint32_t FeatureLevel() const;

  // Publishes this member's name, client URLs and feature level through the log, unless that was
  // done before. Call it after each leader change; it tries until it succeeds or the node stops.
  void PublishAttributes();

 private:
  // Carries out `change` here if this node leads. Otherwise calls `method` on the leader.
  template <typename Request, typename Response>
  void Change(const char* method, const Request& request, const RequestContext& context,
              ConfigChange change, Done<Response> done);
  std::string LeaderClientUrl() const;
  etcdserverpb::MemberListResponse Members() const;

  const ServerOptions options_;
  RequestPath* const path_;
  const Gate* const gate_;
  store::KvStore* const store_;
  RaftLoop* const raft_loop_;
  WorkerPool* const readers_;
  WorkerPool* const admin_;
  const Dialer dialer_;
  mutable std::mutex base_mutex_;
  Membership base_;
  std::atomic<bool> publishing_{false};
};

}  // namespace raftkv::server
