#include "server/api/calls/call_table.h"

#include "election.pb.h"
#include "lock.pb.h"
#include "server/api/calls/method_maker.h"
#include "server/api/cluster_api.h"
#include "server/api/maintenance_api.h"
#include "server/api/monitor/activity_api.h"
#include "server/api/monitor/monitor_api.h"
#include "server/api/revision_api.h"

namespace raftkv::server {

// A row has the right that the call needs (call_rights.h), its CallSpec, and the function that serves it.
// tests/e2e/record_release.py reads the paths of the JSON gateway from this file.
Methods MakeMethods(ClientServices* clients, const OperatorServices& operators) {
  namespace pb = etcdserverpb;
  using enum CallClass;
  using rights::Change;
  constexpr bool kStreams = true;
  constexpr unsigned kAtLeader = kRelayed | kLatestRights;
  constexpr unsigned kAtAnyTime = kWhileStuck | kBeforeReplay;
  ClientServices& c = *clients;
  const OperatorServices& o = operators;
  const MethodMaker m(clients);
  return {
      m.Unary<ByKeys>({"/etcdserverpb.KV/Range", kRead, {"kv/range"}}, &c.kv, &KvApi::Range),
      m.TwoWay<ByKeys, pb::RangeRequest>({"/etcdserverpb.KV/RangeStream", kStream}, kStreams,
                                         &c.range_streams, &RangeStreamApi::RangeStream),
      m.Unary<ByKeys>({"/etcdserverpb.KV/Put", kWrite, {"kv/put"}}, &c.kv, &KvApi::Put),
      m.Unary<ByKeys>({"/etcdserverpb.KV/DeleteRange", kWrite, {"kv/deleterange"}}, &c.kv,
                      &KvApi::DeleteRange),
      m.Unary<ByKeys>({"/etcdserverpb.KV/Txn", kWrite, {"kv/txn"}}, &c.kv, &KvApi::Txn),
      m.Unary<RootOnly>({"/etcdserverpb.KV/Compact", kRelease, {"kv/compaction"}}, &c.kv,
                        &KvApi::Compact),
      m.TwoWay<ByKeys, pb::WatchCreateRequest>({"/etcdserverpb.Watch/Watch", kStream, {"watch"}},
                                               kStreams, &c.watch, &WatchApi::Watch),

      m.Unary<AnyUser>({"/etcdserverpb.Lease/LeaseGrant", kWrite, {"lease/grant"}}, &c.leases,
                       &LeaseApi::Grant),
      m.Unary<AnyUser>(
          {"/etcdserverpb.Lease/LeaseRevoke", kRelease, {"lease/revoke", "kv/lease/revoke"}},
          &c.leases, &LeaseApi::Revoke),
      m.Unary<AnyUser>({"/etcdserverpb.Lease/LeaseTimeToLive",
                        kRead,
                        {"lease/timetolive", "kv/lease/timetolive"}},
                       &c.leases, &LeaseApi::TimeToLive),
      m.Unary<AnyUser>(
          {"/etcdserverpb.Lease/LeaseLeases", kScan, {"lease/leases", "kv/lease/leases"}},
          &c.leases, &LeaseApi::Leases),
      m.TwoWay<AnyUser, pb::LeaseKeepAliveRequest>(
          {"/etcdserverpb.Lease/LeaseKeepAlive", kRenewal, {"lease/keepalive"}}, kStreams,
          &c.leases, &LeaseApi::KeepAlive),

      m.TwoWay<AnyUser, v3lockpb::LockRequest>({"/v3lockpb.Lock/Lock", kQueue, {"lock/lock"}},
                                               !kStreams, &c.locks, &LockApi::Lock),
      m.Unary<AnyUser>({"/v3lockpb.Lock/Unlock", kRelease, {"lock/unlock"}}, &c.locks,
                       &LockApi::Unlock),
      m.TwoWay<AnyUser, v3electionpb::CampaignRequest>(
          {"/v3electionpb.Election/Campaign", kQueue, {"election/campaign"}}, !kStreams,
          &c.elections, &ElectionApi::Campaign),
      m.Unary<AnyUser>({"/v3electionpb.Election/Proclaim", kWrite, {"election/proclaim"}},
                       &c.elections, &ElectionApi::Proclaim),
      m.Unary<AnyUser>({"/v3electionpb.Election/Leader", kRead, {"election/leader"}}, &c.elections,
                       &ElectionApi::Leader),
      m.TwoWay<AnyUser, v3electionpb::LeaderRequest>(
          {"/v3electionpb.Election/Observe", kQueue, {"election/observe"}}, kStreams, &c.elections,
          &ElectionApi::Observe),
      m.Unary<AnyUser>({"/v3electionpb.Election/Resign", kRelease, {"election/resign"}},
                       &c.elections, &ElectionApi::Resign),

      // Old versions of Patroni list the members before they log in. LimitAnswer then leaves most out.
      m.Unary<Anybody>({"/etcdserverpb.Cluster/MemberList", kProbe, {"cluster/member/list"}},
                       o.cluster, &ClusterApi::MemberList),
      m.Unary<RootOnly>(
          {"/etcdserverpb.Cluster/MemberAdd", kManage, {"cluster/member/add"}, kAtLeader},
          o.cluster, &ClusterApi::MemberAdd),
      m.Unary<RootOnly>(
          {"/etcdserverpb.Cluster/MemberRemove", kManage, {"cluster/member/remove"}, kAtLeader},
          o.cluster, &ClusterApi::MemberRemove),
      m.Unary<RootOnly>(
          {"/etcdserverpb.Cluster/MemberUpdate", kManage, {"cluster/member/update"}, kAtLeader},
          o.cluster, &ClusterApi::MemberUpdate),
      m.Unary<RootOnly>(
          {"/etcdserverpb.Cluster/MemberPromote", kManage, {"cluster/member/promote"}, kAtLeader},
          o.cluster, &ClusterApi::MemberPromote),

      m.Unary<AnyUser>({"/etcdserverpb.Maintenance/Status",
                        kProbe,
                        {"maintenance/status"},
                        kWhileStuck | kKnownRights},
                       o.maintenance, &MaintenanceApi::Status),
      m.Unary<AlarmRight>({"/etcdserverpb.Maintenance/Alarm", kManage, {"maintenance/alarm"}},
                          o.maintenance, &MaintenanceApi::Alarm),
      m.Unary<RootOnly>({"/etcdserverpb.Maintenance/MoveLeader",
                         kManage,
                         {"maintenance/transfer-leadership"},
                         kWhileStuck | kLatestRights},
                        o.maintenance, &MaintenanceApi::MoveLeader),
      m.Unary<RootOnly>(
          {"/etcdserverpb.Maintenance/Defragment", kInspect, {"maintenance/defragment"}},
          o.maintenance, &MaintenanceApi::Defragment),
      m.Unary<RootOnly>({"/etcdserverpb.Maintenance/Hash", kInspect, {"maintenance/hash"}},
                        o.maintenance, &MaintenanceApi::Hash),
      m.Unary<RootOnly>({"/etcdserverpb.Maintenance/HashKV", kInspect, {"maintenance/hashkv"}},
                        o.maintenance, &MaintenanceApi::HashKV),
      m.Download<RootOnly, pb::SnapshotRequest>(
          {"/etcdserverpb.Maintenance/Snapshot", kInspect, {"maintenance/snapshot"}}, o.snapshot),

      m.Unary<RootOnly>({"/etcdserverpb.Auth/AuthEnable", kManage, {"auth/enable"}}, &c.auth,
                        &AuthApi::Enable),
      m.Unary<RootOnly>({"/etcdserverpb.Auth/AuthDisable", kManage, {"auth/disable"}}, &c.auth,
                        &AuthApi::Disable),
      m.Query<Anybody>({"/etcdserverpb.Auth/AuthStatus", kInspect, {"auth/status"}}, &c.auth,
                       &AuthApi::Status),
      m.Unary<Anybody>({"/etcdserverpb.Auth/Authenticate", kProbe, {"auth/authenticate"}}, &c.auth,
                       &AuthApi::Authenticate),
      m.Unary<RootOnly>({"/etcdserverpb.Auth/UserAdd", kManage, {"auth/user/add"}}, &c.auth,
                        &AuthApi::UserAdd),
      m.Query<OwnUser>({"/etcdserverpb.Auth/UserGet", kInspect, {"auth/user/get"}}, &c.auth,
                       &AuthApi::UserGet),
      m.Query<RootOnly>({"/etcdserverpb.Auth/UserList", kInspect, {"auth/user/list"}}, &c.auth,
                        &AuthApi::UserList),
      m.Unary<RootOnly>(
          {"/etcdserverpb.Auth/UserDelete", kManage, {"auth/user/delete"}}, &c.auth,
          &AuthApi::Forward<&Change::mutable_user_delete, pb::AuthUserDeleteResponse>),
      m.Unary<RootOnly>({"/etcdserverpb.Auth/UserChangePassword", kManage, {"auth/user/changepw"}},
                        &c.auth, &AuthApi::UserChangePassword),
      m.Unary<RootOnly>(
          {"/etcdserverpb.Auth/UserGrantRole", kManage, {"auth/user/grant"}}, &c.auth,
          &AuthApi::Forward<&Change::mutable_user_grant_role, pb::AuthUserGrantRoleResponse>),
      m.Unary<RootOnly>(
          {"/etcdserverpb.Auth/UserRevokeRole", kManage, {"auth/user/revoke"}}, &c.auth,
          &AuthApi::Forward<&Change::mutable_user_revoke_role, pb::AuthUserRevokeRoleResponse>),
      m.Unary<RootOnly>({"/etcdserverpb.Auth/RoleAdd", kManage, {"auth/role/add"}}, &c.auth,
                        &AuthApi::Forward<&Change::mutable_role_add, pb::AuthRoleAddResponse>),
      m.Query<OwnRole>({"/etcdserverpb.Auth/RoleGet", kInspect, {"auth/role/get"}}, &c.auth,
                       &AuthApi::RoleGet),
      m.Query<RootOnly>({"/etcdserverpb.Auth/RoleList", kInspect, {"auth/role/list"}}, &c.auth,
                        &AuthApi::RoleList),
      m.Unary<RootOnly>(
          {"/etcdserverpb.Auth/RoleDelete", kManage, {"auth/role/delete"}}, &c.auth,
          &AuthApi::Forward<&Change::mutable_role_delete, pb::AuthRoleDeleteResponse>),
      m.Unary<RootOnly>({"/etcdserverpb.Auth/RoleGrantPermission", kManage, {"auth/role/grant"}},
                        &c.auth,
                        &AuthApi::Forward<&Change::mutable_role_grant_permission,
                                          pb::AuthRoleGrantPermissionResponse>),
      m.Unary<RootOnly>({"/etcdserverpb.Auth/RoleRevokePermission", kManage, {"auth/role/revoke"}},
                        &c.auth,
                        &AuthApi::Forward<&Change::mutable_role_revoke_permission,
                                          pb::AuthRoleRevokePermissionResponse>),

      m.Unary<AnyUser>({"/raftkvpb.Monitor/Report",
                        kProbe,
                        {"raftkv/report"},
                        kAtAnyTime | kKnownRights | kRelayed},
                       o.monitor, &MonitorApi::Report),
      m.Unary<AnyUser>(
          {"/raftkvpb.Monitor/Overview", kProbe, {"raftkv/overview"}, kAtAnyTime | kKnownRights},
          o.monitor, &MonitorApi::Overview),
      m.Unary<RootOnly>({"/raftkvpb.Monitor/Log", kProbe, {"raftkv/log"}, kAtAnyTime}, o.monitor,
                        &MonitorApi::Log),
      m.Unary<AnyUser>({"/raftkvpb.Monitor/Growth", kInspect, {"raftkv/growth"}}, o.monitor,
                       &MonitorApi::Growth),
      m.Unary<BySubject>(
          {"/raftkvpb.Activity/Recent", kInspect, {"raftkv/recent"}, kAtAnyTime | kRelayed},
          o.activity, &ActivityApi::Recent),
      m.Unary<ByPrefix>({"/raftkvpb.Activity/Space", kInspect, {"raftkv/space"}}, o.activity,
                        &ActivityApi::Space),
      m.Unary<ByPrefix>({"/raftkvpb.Activity/Locks", kInspect, {"raftkv/locks"}}, o.activity,
                        &ActivityApi::Locks),
      m.Unary<RootOnly>({"/raftkvpb.Activity/Disconnect", kRescue, {}, kWhileStuck | kRelayed},
                        o.activity, &ActivityApi::Disconnect),
      m.Query<RootOnly>({"/raftkvpb.Activity/Limits", kInspect}, o.activity, &ActivityApi::Limits),
      m.Unary<RootOnly>({"/raftkvpb.Revisions/Raise", kManage}, o.revisions, &RevisionApi::Raise),
      m.Unary<RootOnly>({"/raftkvpb.Revisions/Copy", kManage}, o.revisions, &RevisionApi::Copy),
      m.Unary<RootOnly>({"/raftkvpb.Revisions/ProtectCopy", kManage}, o.revisions,
                        &RevisionApi::ProtectCopy),
      m.Query<AnyUser>({"/raftkvpb.Revisions/At", kInspect, {"raftkv/at"}}, o.revisions,
                       &RevisionApi::At),
      m.Query<AnyUser>({"/raftkvpb.Revisions/Times", kInspect, {"raftkv/times"}}, o.revisions,
                       &RevisionApi::Times),
      m.Query<AnyUser>(
          {"/raftkvpb.Revisions/ParseTime", kInspect, {"raftkv/parse-time"}, kSerializable},
          o.revisions, &RevisionApi::ParseTime),
      m.Unary<RootOnly>({"/raftkvpb.Rules/Change", kManage, {"raftkv/rules/change"}}, &c.rules,
                        &RulesApi::Change),
      m.Unary<AnyUser>({"/raftkvpb.Rules/Quotas", kInspect, {"raftkv/quotas"}, kWhileStuck},
                       &c.rules, &RulesApi::Quotas),
      m.Unary<RootOnly>({"/raftkvpb.Recovery/Heal", kManage, {}, kAtLeader}, o.cluster,
                        &ClusterApi::Heal),
      m.Unary<RootOnly>({"/raftkvpb.Recovery/BackUp", kManage, {}, kRelayed}, o.cluster,
                        &ClusterApi::BackUp),
      m.Unary<RootOnly>({"/raftkvpb.Members/Preview", kManage, {}, kAtLeader}, o.cluster,
                        &ClusterApi::Preview),
      m.Unary<RootOnly>({"/raftkvpb.Sites/Change", kManage, {}, kAtLeader}, o.cluster,
                        &ClusterApi::ChangeSites),
      m.Unary<RootOnly>({"/raftkvpb.Upgrade/Finalize", kManage, {}, kLatestRights}, o.cluster,
                        &ClusterApi::FinalizeUpgrade),
  };
}

}  // namespace raftkv::server
