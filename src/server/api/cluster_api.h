// Serves etcd's Cluster service, which lists and changes the members and their addresses.
#pragma once

#include <atomic>
#include <mutex>
#include <vector>

#include "common/membership.h"
#include "recovery.pb.h"
#include "rpc.pb.h"
#include "server/api/gate.h"
#include "server/api/request_context.h"
#include "server/api/request_path.h"
#include "server/config/member_identity.h"
#include "server/config/options.h"
#include "server/net/dialer.h"
#include "start/facts.h"
#include "store/kv_store.h"

namespace raftkv::server {

// All functions are thread-safe and don't block.
class ClusterApi {
 public:
  // Keeps the pointers, which must outlive this object. `base` is the configuration before the
  // first configuration entry that was applied. Calls to the leader block, so they run on `admin`;
  // `dialer` connects to the leader.
  ClusterApi(const ServerOptions& options, MemberIdentity identity, RequestPath* path,
             const Gate* gate, store::KvStore* store, RaftLoop* raft_loop, WorkerPool* readers,
             WorkerPool* admin, Dialer dialer, Membership base);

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
  // Lets Heal know of the nodes that were seen with another history. Call it before serving.
  using ForeignNodes = std::function<std::vector<start::Standing>()>;
  void SetForeignNodes(ForeignNodes nodes) { foreign_nodes_ = std::move(nodes); }

  // Returns the configuration as of the applied position.
  Membership AppliedConfiguration() const;
  // Sets a new `base` (see the constructor) when a snapshot replaces the state.
  void SetBase(const Membership& base);
  // Returns the members of a configuration, with what each has published about itself.
  std::vector<etcdserverpb::Member> Describe(const Membership& membership) const;

  // Returns the lowest feature level (store/records/command.h) that a member of the current
  // configuration has published. Members that have never run in this cluster don't count, because
  // otherwise no lease could be granted until a newly added member starts. The result is never
  // below the level of the features that were already used. Reads the store.
  uint32_t FeatureLevel() const;
  // Gives FeatureLevel() to the raft loop, which refuses the commands of higher levels.
  void UpdateFeatureLevel();

  // Publishes this member's name, client URLs and feature level through the log, unless that was
  // done before. Call it after each leader change; it tries until it succeeds or the node stops.
  void PublishAttributes();
  // Publishes them again with `note`, if this member still leads in `term`.
  void PublishClock(const store::ClockNote& note, Term term, std::function<void(Status)> done);

  // Gives an id to a history that has none, once all members know of histories. Call it regularly
  // while this member leads in `term` and has applied the entries of all earlier terms, on the
  // thread that calls PublishClock.
  void NameHistory(Term term);
  // Gives the request to the leader's continuous backup.
  void BackUp(raftkvpb::BackUpRequest request, const RequestContext& context,
              Done<raftkvpb::BackUpResponse> done);
  // Call it before clients are served, if there is a backup. See ContinuousBackup::AskForCopy.
  void SetAskForCopy(std::function<StatusOr<int64_t>(uint64_t)> ask) {
    ask_for_copy_ = std::move(ask);
  }

  // Adopts the id that a leader has given to the history. Call it after members have published.
  void LearnHistory();

 private:
  void PublishUnlessStored();
  void PublishAgainUnlessStopped(const Status& status);
  bool IsStored(const etcdserverpb::Member& attributes) const;
  // Carries out `change` here if this node leads. Otherwise calls `method` on the leader.
  template <typename Request, typename Response>
  void Change(const char* method, const Request& request, const RequestContext& context,
              ConfigChange change, Done<Response> done);
  std::string LeaderClientUrl() const;
  etcdserverpb::Member OwnAttributes() const;
  etcdserverpb::MemberListResponse Members() const;

  const ServerOptions options_;
  const MemberIdentity identity_;
  RequestPath* const path_;
  const Gate* const gate_;
  store::KvStore* const store_;
  RaftLoop* const raft_loop_;
  WorkerPool* const readers_;
  WorkerPool* const admin_;
  const Dialer dialer_;
  ForeignNodes foreign_nodes_ = [] { return std::vector<start::Standing>(); };
  mutable std::mutex base_mutex_;  // guards base_
  Membership base_;
  std::mutex level_mutex_;  // so that an older level never overwrites a newer one
  std::atomic<bool> publishing_{false};
  // The history with the id that this member has proposed in `naming_term_`.
  std::string proposed_history_;
  Term naming_term_;
  std::atomic<bool> naming_{false};
  std::function<StatusOr<int64_t>(uint64_t)> ask_for_copy_;
};

}  // namespace raftkv::server
