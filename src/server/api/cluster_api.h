// Serves etcd's Cluster service, which lists and changes the members and their addresses.
#pragma once

#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "cluster.pb.h"
#include "common/membership.h"
#include "recovery.pb.h"
#include "rpc.pb.h"
#include "server/api/gate.h"
#include "server/api/request_context.h"
#include "server/api/request_path.h"
#include "server/config/member_identity.h"
#include "server/config/options.h"
#include "server/loop/raft_loop.h"
#include "server/net/member_client.h"
#include "server/replica/site_rules.h"
#include "start/facts.h"
#include "store/kv_store.h"

namespace raftkv::server {

// All functions are thread-safe and don't block.
class ClusterApi {
 public:
  // Keeps the pointers, which must outlive this object. `base` is the configuration before the
  // first configuration entry that was applied. Calls to the leader block, so they run on `admin`.
  ClusterApi(const ServerOptions& options, MemberIdentity identity, RequestPath* path,
             const Gate* gate, store::KvStore* store, RaftLoop* raft_loop, WorkerPool* admin,
             MemberClient members, Membership base);

  // Lists the members. The read is linearizable unless the request says otherwise.
  void MemberList(etcdserverpb::MemberListRequest request, const RequestContext& context,
                  Done<etcdserverpb::MemberListResponse> done);
  // Change the membership. Only the leader can say whether a change is safe, so the other members
  // forward these calls to it.
  void MemberAdd(etcdserverpb::MemberAddRequest request, const RequestContext& context,
                 Done<etcdserverpb::MemberAddResponse> done);
  void MemberRemove(etcdserverpb::MemberRemoveRequest request, const RequestContext& context,
                    Done<etcdserverpb::MemberRemoveResponse> done);
  void MemberUpdate(etcdserverpb::MemberUpdateRequest request, const RequestContext& context,
                    Done<etcdserverpb::MemberUpdateResponse> done);
  void MemberPromote(etcdserverpb::MemberPromoteRequest request, const RequestContext& context,
                     Done<etcdserverpb::MemberPromoteResponse> done);
  void Heal(raftkvpb::HealRequest request, const RequestContext& context,
            Done<etcdserverpb::MemberAddResponse> done);
  void ChangeSites(raftkvpb::SiteChange request, const RequestContext& context,
                   Done<etcdserverpb::MemberAddResponse> done);
  void Preview(raftkvpb::PreviewRequest request, const RequestContext& context,
               Done<raftkvpb::PreviewResponse> done);
  // Lets Heal know of the nodes that were seen with another history. Call it before serving.
  using ForeignNodes = std::function<std::vector<start::Standing>()>;
  void SetForeignNodes(ForeignNodes nodes) { foreign_nodes_ = std::move(nodes); }

  // Returns the configuration as of the applied position.
  Membership AppliedConfiguration() const;
  // Sets a new `base` (see the constructor) when a snapshot replaces the state.
  void SetBase(const Membership& base);
  // Returns the members of a configuration, with what each has published about itself.
  std::vector<etcdserverpb::Member> Describe(const Membership& membership) const;

  // Gives the request to the leader's continuous backup.
  void BackUp(raftkvpb::BackUpRequest request, const RequestContext& context,
              Done<raftkvpb::BackUpResponse> done);
  // Call it before clients are served, if there is a backup. See ContinuousBackup::AskForCopy.
  void SetAskForCopy(std::function<StatusOr<int64_t>(const raftkvpb::BackUpRequest&)> ask) {
    ask_for_copy_ = std::move(ask);
  }

  void FinalizeUpgrade(raftkvpb::FinalizeRequest request, const RequestContext& context,
                       Done<raftkvpb::FinalizeResponse> done);
  // Call it before clients are served. See MemberRecord::Finalize.
  void SetFinalize(std::function<Status()> finalize) { finalize_ = std::move(finalize); }

 private:
  // Carries out `change` here if this node leads. Otherwise calls `method` on the leader.
  template <typename Request, typename Response>
  void Change(const char* method, const Request& request, const RequestContext& context,
              ConfigChange change, Done<Response> done, ChangeTerms terms = {});
  // Blocks.
  Status AskLeader(const RequestContext& context, MemberCall call) const;
  ConfigChange ToChange(const raftkvpb::SiteChange& request, NodeId fresh) const;
  SiteSwitch ToSwitch(const raftkvpb::SiteChange::Switch& request) const;
  std::map<NodeId, std::string> Names() const;
  etcdserverpb::MemberListResponse Members() const;

  const ServerOptions options_;
  const MemberIdentity identity_;
  RequestPath* const path_;
  const Gate* const gate_;
  store::KvStore* const store_;
  RaftLoop* const raft_loop_;
  WorkerPool* const admin_;
  const MemberClient members_;
  ForeignNodes foreign_nodes_ = [] { return std::vector<start::Standing>(); };
  mutable std::mutex base_mutex_;  // guards base_
  Membership base_;
  std::function<StatusOr<int64_t>(const raftkvpb::BackUpRequest&)> ask_for_copy_;
  std::function<Status()> finalize_ = ErrStopped;
};

}  // namespace raftkv::server
