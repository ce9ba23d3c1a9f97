#include "server/api/node_api.h"

#include <algorithm>
#include <future>
#include <memory>
#include <string>
#include <utility>

#include "server/api/admission/state_growth.h"
#include "server/api/field_checks.h"
#include "server/api/monitor/limited_methods.h"
#include "server/api/stuck_calls.h"

namespace raftkv::server {
namespace {

constexpr size_t kAdminThreads = 8;

WatchHubOptions WatchOptions(const ServerOptions& options, MemoryBudget* memory) {
  constexpr size_t kOverheadBytes = 512 * 1024;  // as in etcd, whose clients expect such parts
  WatchHubOptions watch;
  watch.progress_interval = std::chrono::milliseconds(options.watch_progress_interval_ms);
  watch.limits.fragment_bytes = options.max_request_bytes + kOverheadBytes;
  watch.watches_max = options.max_watches;
  watch.memory = memory;
  watch.limits.may_borrow = [usual = watch.limits.events_bytes_max, memory](size_t half_bytes) {
    // Nothing takes it back from a client that has stopped reading, so most of it must stay free.
    return memory->ForWatchEvents(usual) < usual && half_bytes <= usual / 2 &&
           2 * half_bytes <= memory->SpareBytes();
  };
  return watch;
}

// Returns the same methods, but counts and times each call.
Methods WithMetrics(Methods methods, CallMetrics* metrics) {
  const auto timed = [](auto serve, MethodCounts* counts) {
    return [serve, counts](auto* call) {
      call->timer.Start(counts);
      serve(call);
    };
  };
  for (Method& method : methods) {
    if (method.serve) {
      method.serve = timed(method.serve,
                           metrics->Add(method.path, method.streams ? "server_stream" : "unary"));
    } else {
      method.serve_stream = timed(method.serve_stream, metrics->Add(method.path, "bidi_stream"));
    }
  }
  return methods;
}

Methods WithAdmission(Methods methods, const ServerOptions& options, MemoryBudget* memory) {
  for (Method& method : methods) {
    method.admission = AdmissionOf(method, memory, static_cast<int>(options.max_txn_ops));
  }
  return methods;
}

}  // namespace

template <typename Api, typename Request, typename Response>
Method NodeApi::Unary(std::string_view path, GatewayPaths gateway_paths, unsigned use, Api* api,
                      void (Api::*method)(Request, const RequestContext&, Done<Response>)) {
  const CallKind kind{path, (use & kChange) != 0};
  const auto serve = [this, api, method](Request request, const RequestContext& context,
                                         Done<Response> done) {
    if (Status room = AdmitGrowth(request, {memory_, &lease_room_, context}); !room.ok())
      return done(std::move(room), {});
    (api->*method)(std::move(request), context, std::move(done));
  };
  const auto check_and_serve = [this, kind, use, serve](ServerCall* call) {
    call->trace.Begin(&recorder_, kind.path, call->timer.start());
    const Health health = path_.health();
    if (Status status = path_.CheckLeader(call->context); !status.ok() && !health.is_stuck()) {
      call->Finish(status, nullptr);
      return;
    }
    Request request;
    if (!call->Read(&request)) {
      call->Finish({Code::kInternal, "raftkv: the request is not a valid message"}, nullptr);
      return;
    }
    call->trace.SetRequest(request);
    call->context.trace = &call->trace;
    if constexpr (requires { CheckFields(request); }) {
      if (Status status = CheckFields(request); !status.ok()) {
        call->Finish(status, nullptr);
        return;
      }
    }
    if (Status turn = call->context.CheckTurn();
        !turn.ok() && !IsRead(request, kind, call->context)) {
      call->Finish(turn, nullptr);
      return;
    }
    if (SendsAway(health, call->context) && (use & kWhileStuck) == 0 &&
        !IsServedWhileStuck(request, health)) {
      call->Finish(RefusalWhileStuck(health, kind.changes, call->context), nullptr);
      return;
    }
    gate_.Pass<Response>(call, kind, std::move(request), serve);
  };
  return {.path = path,
          .changes = kind.changes,
          .is_frequent = (use & kFrequent) != 0,
          .serve = check_and_serve,
          .is_probe = (use & kProbe) != 0,
          .is_relayed = (use & kRelayed) != 0,
          .keeps_order = (use & kOrdered) != 0,
          .gateway_paths = std::move(gateway_paths)};
}

template <typename Request, typename Api>
Method NodeApi::TwoWay(std::string_view path, GatewayPaths gateway_paths, bool streams, Api* api,
                       void (Api::*method)(StreamCall*)) {
  static_assert(Right<Request>::kNeedsUser, "every method needs an entry in call_rights.h");
  const auto serve = [this, api, method](StreamCall* call) {
    gate_.Recognize(&call->context);
    if (call->context.caller) call->user = call->context.caller->user;
    ++recorder_.CountsOf(SenderOf(call->context))->calls;
    (api->*method)(call);
  };
  return {.path = path,
          .streams = streams,
          .serve_stream = serve,
          .gateway_paths = std::move(gateway_paths)};
}

NodeApi::NodeApi(const ServerOptions& options, const MemberIdentity& identity, const Parts& parts,
                 MaintenanceWork work, Membership base)
    : readers_(parts.readers),
      lanes_(parts.lanes),
      memory_(parts.memory),
      sends_etcd_snapshots_(options.snapshot_format == "etcd"),
      recorder_(options.slow),
      admin_(kAdminThreads, "admin"),
      alarms_(parts.store),
      path_({identity.cluster_id, identity.id, options.max_request_bytes}, &alarms_, parts.store,
            parts.raft_loop, parts.event_loop, parts.readers, parts.lanes),
      gate_({&path_, parts.store, parts.logins, parts.audit, parts.readers,
             static_cast<int>(options.max_txn_ops),
             // A new member must also have applied the entry that added it to the cluster,
             // and a restored one the entry that raises the revision.
             [this, parts, self = identity.id] {
               const store::AppliedRecord applied = parts.store->applied();
               return applied.position.index >= parts.last_rights_change && !applied.awaits_raise &&
                      cluster_.AppliedConfiguration().Contains(self);
             }}),
      quotas_(&path_, parts.store, parts.lanes),
      rules_(&path_, parts.store, &quotas_),
      kv_(&path_, &alarms_, parts.store, parts.apply_loop, parts.lanes, &quotas_,
          static_cast<int>(options.max_txn_ops)),
      cluster_(options, identity, &path_, &gate_, parts.store, parts.raft_loop, &admin_,
               parts.members, std::move(base)),
      maintenance_({&path_, &alarms_, parts.engine, parts.store, parts.raft_loop, parts.readers,
                    parts.background, &admin_, options.etcd_version},
                   std::move(work), std::chrono::milliseconds(options.election_timeout_ms)),
      watch_({&path_, &gate_, &alarms_, parts.store, parts.raft_loop, &history_, &recorder_},
             WatchOptions(options, memory_),
             std::chrono::milliseconds(options.election_timeout_ms)),
      leases_(identity.id, std::chrono::milliseconds(options.election_timeout_ms),
              {&path_, &gate_, &alarms_, parts.store, parts.raft_loop, parts.lease_loop,
               parts.readers, &recorder_, memory_}),
      auth_(&path_, parts.store, parts.logins, parts.readers),
      monitor_({&gate_, &cluster_, &maintenance_, parts.store, parts.raft_loop, &admin_,
                parts.members, parts.metrics, parts.complete_report, identity.id, parts.engine,
                &path_}),
      limiter_(parts.store, memory_, UserFinder(&gate_)),
      activity_(
          {options.name, &path_, parts.store, &monitor_, &recorder_, parts.journal, &limiter_}),
      revisions_(&path_, &alarms_, parts.store, identity.history.get()),
      queue_parts_{&path_, &gate_, &methods_, &local_events_, &lock_retries_},
      methods_(WithMetrics(
          WithAdmission(WithRateLimits(MakeMethods(), &limiter_), options, memory_), &calls_)) {}

Status NodeApi::CheckReads(std::chrono::milliseconds patience) const {
  const auto now = ReadLanes::Clock::now();
  RAFTKV_RETURN_IF_ERROR(lanes_->CheckProgress(now));
  const auto key_served = std::make_shared<std::promise<void>>();
  const auto range_served = std::make_shared<std::promise<void>>();
  const std::future<void> served[] = {key_served->get_future(), range_served->get_future()};
  readers_->Post([key_served] { key_served->set_value(); });
  // The member counts as a client of its own, so the probe does not wait behind another's reads.
  lanes_->Run(
      ReadOrigin(), /*is_large=*/false, [](const store::MayGoOn&) { return Status::Ok(); },
      [range_served](const Status&) { range_served->set_value(); });
  for (const std::future<void>& each : served) {
    if (each.wait_until(now + patience) == std::future_status::ready) continue;
    return {Code::kUnavailable,
            "small reads wait for longer than " + std::to_string(patience.count()) + " ms"};
  }
  return Status::Ok();
}

// A row begins with the gRPC path and the paths in the JSON gateway. tests/e2e/record_release.py
// reads the latter from this file.
Methods NodeApi::MakeMethods() {
  constexpr bool kStreams = true;
  constexpr unsigned kWrite = kChange | kFrequent | kOrdered;
  return {
      Unary("/etcdserverpb.KV/Range", {"kv/range"}, kRead | kFrequent, &kv_, &KvApi::Range),
      TwoWay<etcdserverpb::RangeRequest>("/etcdserverpb.KV/RangeStream", {}, kStreams,
                                         &range_streams_, &RangeStreamApi::RangeStream),
      Unary("/etcdserverpb.KV/Put", {"kv/put"}, kWrite, &kv_, &KvApi::Put),
      Unary("/etcdserverpb.KV/DeleteRange", {"kv/deleterange"}, kWrite, &kv_, &KvApi::DeleteRange),
      Unary("/etcdserverpb.KV/Txn", {"kv/txn"}, kWrite, &kv_, &KvApi::Txn),
      Unary("/etcdserverpb.KV/Compact", {"kv/compaction"}, kChange, &kv_, &KvApi::Compact),

      TwoWay<etcdserverpb::WatchCreateRequest>("/etcdserverpb.Watch/Watch", {"watch"}, kStreams,
                                               &watch_, &WatchApi::Watch),
      Unary("/etcdserverpb.Lease/LeaseGrant", {"lease/grant"}, kWrite, &leases_, &LeaseApi::Grant),
      Unary("/etcdserverpb.Lease/LeaseRevoke", {"lease/revoke", "kv/lease/revoke"},
            kChange | kFrequent, &leases_, &LeaseApi::Revoke),
      Unary("/etcdserverpb.Lease/LeaseTimeToLive", {"lease/timetolive", "kv/lease/timetolive"},
            kRead | kFrequent, &leases_, &LeaseApi::TimeToLive),
      Unary("/etcdserverpb.Lease/LeaseLeases", {"lease/leases", "kv/lease/leases"}, kRead, &leases_,
            &LeaseApi::Leases),
      TwoWay<etcdserverpb::LeaseKeepAliveRequest>("/etcdserverpb.Lease/LeaseKeepAlive",
                                                  {"lease/keepalive"}, kStreams, &leases_,
                                                  &LeaseApi::KeepAlive),

      // Lock and Campaign answer once, but must learn that their client has gone.
      TwoWay<v3lockpb::LockRequest>("/v3lockpb.Lock/Lock", {"lock/lock"}, !kStreams, &locks_,
                                    &LockApi::Lock),
      Unary("/v3lockpb.Lock/Unlock", {"lock/unlock"}, kChange, &locks_, &LockApi::Unlock),
      TwoWay<v3electionpb::CampaignRequest>("/v3electionpb.Election/Campaign",
                                            {"election/campaign"}, !kStreams, &elections_,
                                            &ElectionApi::Campaign),
      Unary("/v3electionpb.Election/Proclaim", {"election/proclaim"}, kChange | kOrdered,
            &elections_, &ElectionApi::Proclaim),
      Unary("/v3electionpb.Election/Leader", {"election/leader"}, kRead, &elections_,
            &ElectionApi::Leader),
      TwoWay<v3electionpb::LeaderRequest>("/v3electionpb.Election/Observe", {"election/observe"},
                                          kStreams, &elections_, &ElectionApi::Observe),
      Unary("/v3electionpb.Election/Resign", {"election/resign"}, kChange, &elections_,
            &ElectionApi::Resign),

      Unary("/etcdserverpb.Cluster/MemberList", {"cluster/member/list"}, kRead | kProbe, &cluster_,
            &ClusterApi::MemberList),
      Unary("/etcdserverpb.Cluster/MemberAdd", {"cluster/member/add"}, kChange | kRelayed,
            &cluster_, &ClusterApi::MemberAdd),
      Unary("/etcdserverpb.Cluster/MemberRemove", {"cluster/member/remove"}, kChange | kRelayed,
            &cluster_, &ClusterApi::MemberRemove),
      Unary("/etcdserverpb.Cluster/MemberUpdate", {"cluster/member/update"}, kChange | kRelayed,
            &cluster_, &ClusterApi::MemberUpdate),
      Unary("/etcdserverpb.Cluster/MemberPromote", {"cluster/member/promote"}, kChange | kRelayed,
            &cluster_, &ClusterApi::MemberPromote),

      Unary("/etcdserverpb.Maintenance/Status", {"maintenance/status"},
            kRead | kProbe | kWhileStuck, &maintenance_, &MaintenanceApi::Status),
      Unary("/etcdserverpb.Maintenance/Alarm", {"maintenance/alarm"}, kChange, &maintenance_,
            &MaintenanceApi::Alarm),
      Unary("/etcdserverpb.Maintenance/MoveLeader", {"maintenance/transfer-leadership"},
            kChange | kWhileStuck, &maintenance_, &MaintenanceApi::MoveLeader),
      Unary("/etcdserverpb.Maintenance/Defragment", {"maintenance/defragment"}, kRead,
            &maintenance_, &MaintenanceApi::Defragment),
      Unary("/etcdserverpb.Maintenance/Hash", {"maintenance/hash"}, kRead, &maintenance_,
            &MaintenanceApi::Hash),
      Unary("/etcdserverpb.Maintenance/HashKV", {"maintenance/hashkv"}, kRead, &maintenance_,
            &MaintenanceApi::HashKV),
      {.path = "/etcdserverpb.Maintenance/Snapshot",
       .streams = true,
       .serve = [this](ServerCall* call) { Snapshot(call); },
       .gateway_paths = {"maintenance/snapshot"}},

      Unary("/etcdserverpb.Auth/AuthEnable", {"auth/enable"}, kChange, &auth_, &AuthApi::Enable),
      Unary("/etcdserverpb.Auth/AuthDisable", {"auth/disable"}, kChange, &auth_, &AuthApi::Disable),
      Unary("/etcdserverpb.Auth/AuthStatus", {"auth/status"}, kRead, &auth_, &AuthApi::Status),
      Unary("/etcdserverpb.Auth/Authenticate", {"auth/authenticate"}, kRead | kProbe, &auth_,
            &AuthApi::Authenticate),
      Unary("/etcdserverpb.Auth/UserAdd", {"auth/user/add"}, kChange, &auth_, &AuthApi::UserAdd),
      Unary("/etcdserverpb.Auth/UserGet", {"auth/user/get"}, kRead, &auth_, &AuthApi::UserGet),
      Unary("/etcdserverpb.Auth/UserList", {"auth/user/list"}, kRead, &auth_, &AuthApi::UserList),
      Unary("/etcdserverpb.Auth/UserDelete", {"auth/user/delete"}, kChange, &auth_,
            &AuthApi::UserDelete),
      Unary("/etcdserverpb.Auth/UserChangePassword", {"auth/user/changepw"}, kChange, &auth_,
            &AuthApi::UserChangePassword),
      Unary("/etcdserverpb.Auth/UserGrantRole", {"auth/user/grant"}, kChange, &auth_,
            &AuthApi::UserGrantRole),
      Unary("/etcdserverpb.Auth/UserRevokeRole", {"auth/user/revoke"}, kChange, &auth_,
            &AuthApi::UserRevokeRole),
      Unary("/etcdserverpb.Auth/RoleAdd", {"auth/role/add"}, kChange, &auth_, &AuthApi::RoleAdd),
      Unary("/etcdserverpb.Auth/RoleGet", {"auth/role/get"}, kRead, &auth_, &AuthApi::RoleGet),
      Unary("/etcdserverpb.Auth/RoleList", {"auth/role/list"}, kRead, &auth_, &AuthApi::RoleList),
      Unary("/etcdserverpb.Auth/RoleDelete", {"auth/role/delete"}, kChange, &auth_,
            &AuthApi::RoleDelete),
      Unary("/etcdserverpb.Auth/RoleGrantPermission", {"auth/role/grant"}, kChange, &auth_,
            &AuthApi::RoleGrantPermission),
      Unary("/etcdserverpb.Auth/RoleRevokePermission", {"auth/role/revoke"}, kChange, &auth_,
            &AuthApi::RoleRevokePermission),

      Unary("/raftkvpb.Monitor/Report", {"raftkv/report"}, kRead | kProbe | kWhileStuck | kRelayed,
            &monitor_, &MonitorApi::Report),
      Unary("/raftkvpb.Monitor/Overview", {"raftkv/overview"}, kRead | kProbe | kWhileStuck,
            &monitor_, &MonitorApi::Overview),
      Unary("/raftkvpb.Monitor/Log", {"raftkv/log"}, kRead | kProbe | kWhileStuck, &monitor_,
            &MonitorApi::Log),
      Unary("/raftkvpb.Monitor/Growth", {"raftkv/growth"}, kRead, &monitor_, &MonitorApi::Growth),
      Unary("/raftkvpb.Activity/Recent", {"raftkv/recent"}, kRead | kWhileStuck | kRelayed,
            &activity_, &ActivityApi::Recent),
      Unary("/raftkvpb.Activity/Space", {"raftkv/space"}, kRead, &activity_, &ActivityApi::Space),
      Unary("/raftkvpb.Activity/Locks", {"raftkv/locks"}, kRead, &activity_, &ActivityApi::Locks),
      Unary("/raftkvpb.Activity/Disconnect", {}, kChange | kProbe | kWhileStuck | kRelayed,
            &activity_, &ActivityApi::Disconnect),
      Unary("/raftkvpb.Activity/Limits", {}, kRead, &activity_, &ActivityApi::Limits),
      Unary("/raftkvpb.Revisions/Raise", {}, kChange, &revisions_, &RevisionApi::Raise),
      Unary("/raftkvpb.Revisions/Copy", {}, kChange, &revisions_, &RevisionApi::Copy),
      Unary("/raftkvpb.Revisions/ProtectCopy", {}, kChange, &revisions_, &RevisionApi::ProtectCopy),
      Unary("/raftkvpb.Revisions/At", {"raftkv/at"}, kRead, &revisions_, &RevisionApi::At),
      Unary("/raftkvpb.Revisions/Times", {"raftkv/times"}, kRead, &revisions_, &RevisionApi::Times),
      Unary("/raftkvpb.Rules/Change", {"raftkv/rules/change"}, kChange, &rules_, &RulesApi::Change),
      Unary("/raftkvpb.Rules/Quotas", {"raftkv/quotas"}, kRead | kWhileStuck, &rules_,
            &RulesApi::Quotas),
      Unary("/raftkvpb.Recovery/Heal", {}, kChange | kRelayed, &cluster_, &ClusterApi::Heal),
      Unary("/raftkvpb.Recovery/BackUp", {}, kChange | kRelayed, &cluster_, &ClusterApi::BackUp),
      Unary("/raftkvpb.Sites/Change", {}, kChange | kRelayed, &cluster_, &ClusterApi::ChangeSites),
      Unary("/raftkvpb.Upgrade/Finalize", {}, kChange, &cluster_, &ClusterApi::FinalizeUpgrade),
  };
}

// Sends a backup. A slow client can make that take long, so its rights are checked before each
// piece.
void NodeApi::Snapshot(ServerCall* call) {
  const CallKind kind{"/etcdserverpb.Maintenance/Snapshot"};
  const auto request = std::make_shared<etcdserverpb::SnapshotRequest>();
  Status valid = path_.CheckLeader(call->context);
  if (valid.ok() && !call->Read(request.get())) {
    valid = {Code::kInternal, "raftkv: the request is not a valid message"};
  }
  if (!valid.ok()) {
    call->Finish(valid, nullptr);
    return;
  }
  // Released versions of raftkvctl check what they get, but don't ask for a format. They can be told
  // only by their library.
  const bool expects_own_format =
      request->resumable() || request->resume_id() != 0 || call->context.is_cpp_client;
  if (sends_etcd_snapshots_ && !expects_own_format) request->set_etcd_format(true);
  call->ReadCredentials();
  gate_.Admit(&call->context, request, [=, this](const Status& admitted) {
    gate_.Audit(kind, call->context, "", admitted);
    if (!admitted.ok()) {
      call->Finish(admitted, nullptr);
      return;
    }
    const std::shared_ptr<ClientCounts> counts = recorder_.CountsOf(SenderOf(call->context));
    ++counts->calls;
    maintenance_.Snapshot(
        *request,
        [=, this](const etcdserverpb::SnapshotResponse& piece) {
          counts->answer_bytes += piece.blob().size();
          return gate_.Decide(&call->context, *request).ok() && call->Write(piece);
        },
        [=, this](const Status& status) {
          const Status allowed = gate_.Decide(&call->context, *request);
          if (status.ok()) {
            RecordEvent(EventKind::kBackup, LogLevel::kInfo,
                        "sent a backup to " + call->context.credentials.address);
          }
          call->Finish(allowed.ok() ? status : allowed, nullptr);
        });
  });
}

}  // namespace raftkv::server
