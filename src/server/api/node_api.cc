#include "server/api/node_api.h"

#include <algorithm>
#include <future>
#include <memory>
#include <string>
#include <utility>

#include "server/api/calls/call_table.h"

namespace raftkv::server {
namespace {

constexpr size_t kAdminThreads = 8;

}  // namespace

NodeApi::NodeApi(const ServerOptions& options, const MemberIdentity& identity, const Parts& parts,
                 MaintenanceWork work, Membership base)
    : readers_(parts.readers),
      lanes_(parts.lanes),
      sends_etcd_snapshots_(options.snapshot_format == "etcd"),
      admin_(kAdminThreads, "admin"),
      clients_(options, identity, PartsForClients(options, identity.id, parts)),
      refusal_log_(&parts.memory->refusals(), &clients_.recorder),
      cluster_(options, identity, &clients_.path, &clients_.gate, parts.store, parts.raft_loop,
               &admin_, parts.members, std::move(base)),
      maintenance_({&clients_.path, parts.engine, parts.store, parts.raft_loop, parts.readers,
                    parts.background, &admin_, options.etcd_version},
                   std::move(work), std::chrono::milliseconds(options.election_timeout_ms)),
      monitor_({&clients_.gate, &cluster_, &maintenance_, parts.store, parts.raft_loop, &admin_,
                parts.members, parts.metrics, parts.complete_report, identity.id, parts.engine,
                &clients_.path}),
      activity_({options.name, &clients_.path, parts.store, &monitor_, &clients_.recorder,
                 parts.journal}),
      revisions_(&clients_.path, parts.store, identity.history.get()) {
  clients_.methods =
      MakeMethods(&clients_, {&cluster_, &maintenance_, &monitor_, &activity_, &revisions_,
                              std::bind_front(&NodeApi::Snapshot, this)});
  clients_.watch.loop().Start();
}

ClientServices::Parts NodeApi::PartsForClients(const ServerOptions& options, NodeId self,
                                               const Parts& parts) {
  Parts all = parts;
  all.raft = parts.raft_loop;
  all.when_compacted = std::bind_front(&store::ApplyLoop::WhenCompacted, parts.apply_loop);
  // A new member must also have applied the entry that added it to the cluster, and a restored one
  // the entry that raises the revision.
  all.has_replayed_rights = [this, parts, self] {
    const store::AppliedRecord applied = parts.store->applied();
    return applied.position.index >= parts.last_rights_change && !applied.awaits_raise &&
           cluster_.AppliedConfiguration().Contains(self);
  };
  all.watch = WatchOptions(options, parts.memory);
  return all;
}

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

// Sends a backup. A slow client can make that take long, so its rights are checked before each
// piece.
void NodeApi::Snapshot(const CallSpec& spec, ServerCall* call) {
  const Gate* const gate = &clients_.gate;
  const auto request = std::make_shared<etcdserverpb::SnapshotRequest>();
  Status valid = clients_.path.CheckLeader(call->context);
  if (valid.ok() && !call->Read(request.get())) {
    valid = {Code::kInternal, "raftkv: the request is not a valid message"};
  }
  if (!valid.ok()) return call->Finish(valid, nullptr);
  // Only raftkv's format can be resumed, so a client asks for it by asking for that.
  const bool wants_own_format = request->resumable() || request->resume_id() != 0;
  if (sends_etcd_snapshots_ && !wants_own_format) request->set_etcd_format(true);
  call->ReadCredentials();
  gate->Admit(spec, &call->context, request, [=, this](const Status& admitted) {
    gate->Audit(spec, call->context, "", admitted);
    if (!admitted.ok()) return call->Finish(admitted, nullptr);
    const std::shared_ptr<ClientCounts> counts =
        clients_.recorder.CountsOf(SenderOf(call->context));
    ++counts->calls;
    maintenance_.Snapshot(
        *request, call->context.holder(),
        [=, this](const etcdserverpb::SnapshotResponse& piece) {
          counts->answer_bytes += piece.blob().size();
          return gate->Decide(spec, &call->context, *request).ok() && call->Write(piece);
        },
        [=, this](const Status& status) {
          const Status allowed = gate->Decide(spec, &call->context, *request);
          if (status.ok()) {
            RecordEvent(EventKind::kBackup, LogLevel::kInfo,
                        "sent a backup to " + call->context.credentials.address);
          }
          call->Finish(allowed.ok() ? status : allowed, nullptr);
        });
  });
}

}  // namespace raftkv::server
