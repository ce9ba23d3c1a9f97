#include "server/node/member.h"

#include <algorithm>
#include <functional>
#include <future>
#include <optional>
#include <utility>

#include "common/log.h"
#include "common/log_pause.h"
#include "common/machine/thresholds.h"
#include "common/random_id.h"
#include "server/metrics/part_metrics.h"
#include "server/metrics/peer_metrics.h"
#include "server/peer/peer_hash.h"
#include "server/snapshot/snapshot_store.h"

namespace raftkv::server {
namespace {

std::unique_ptr<raft::Core> MakeCore(const ServerOptions& options, NodeId self,
                                     const datadir::Recovered& recovered, Index commit) {
  raft::Options raft_options;
  raft_options.id = self;
  raft_options.run = recovered.fence->run();
  raft_options.heartbeat_ticks = 1;
  raft_options.defer_commit = true;
  raft_options.store_idle_commit = true;
  raft_options.random = RandomId();
  raft_options.election_ticks = options.election_timeout_ms / options.heartbeat_interval_ms;
  raft::PersistentState state = recovered.StartingState();
  state.hard_state.commit = commit;
  return std::make_unique<raft::Core>(raft_options, state, *recovered.log_store, Rng(RandomId()));
}

RaftLoopOptions OptionsForRaft(const ServerOptions& options, MemoryBudget* memory) {
  RaftLoopOptions loop;
  loop.tick = std::chrono::milliseconds(options.heartbeat_interval_ms);
  loop.request_timeout = std::chrono::milliseconds(options.RequestTimeoutMs());
  loop.transfer_timeout = std::chrono::milliseconds(2 * options.election_timeout_ms);
  loop.requests.requests_max = options.max_inflight_requests;
  loop.election_ticks = options.election_timeout_ms / options.heartbeat_interval_ms;
  loop.awaits_backup = !options.backup.to.place.empty();
  loop.memory = memory;
  return loop;
}

LeaseMemberOptions OptionsForLeases(const ServerOptions& options) {
  LeaseMemberOptions leases;
  leases.election_timeout = std::chrono::milliseconds(options.election_timeout_ms);
  leases.request_timeout = std::chrono::milliseconds(options.RequestTimeoutMs());
  return leases;
}

SnapshotSenderOptions OptionsForSnapshots(const ServerOptions& options,
                                          const MemberIdentity& identity, const Dialer& dialer,
                                          const Transport* transport) {
  SnapshotSenderOptions sender;
  sender.cluster = {identity.cluster_id, identity.history};
  sender.self = identity.id;
  sender.advertise_url = options.initial_advertise_peer_urls[0].ToString();
  sender.dialer = dialer;
  sender.rate_bytes = options.snapshot_rate_bytes;
  sender.last_confirmed = [transport](NodeId to) {
    return transport->StatsOfMembers()[to].last_confirmed;
  };
  return sender;
}

std::function<void(uint64_t)> ObserveMicroseconds(prometheus::Histogram* seconds) {
  return [seconds](uint64_t microseconds) {
    seconds->Observe(static_cast<double>(microseconds) * 1e-6);
  };
}

std::function<void(uint64_t)> ObserveSyncs(Metrics* metrics, MemberListener* listener) {
  const auto observe = ObserveMicroseconds(metrics->Durations(
      "raftkv_log_sync_duration_seconds", "Time of one batch write and fsync of the Raft log"));
  return [observe, listener](uint64_t microseconds) {
    observe(microseconds);
    listener->OnLogSynced(std::chrono::microseconds(microseconds));
  };
}

}  // namespace

Member::Member(const ServerOptions& options, const MemberIdentity& identity, MemoryBudget* memory,
               const datadir::Directory& data, wal::CommitNote commit_note,
               const PortCertificates& peer_certificates, rpc::EventLoop* event_loop,
               Metrics* metrics, MemberListener* listener)
    : options_(options),
      identity_(identity),
      memory_(memory),
      data_(data),
      peers_(peer_certificates.dialer),
      event_loop_(event_loop),
      metrics_(metrics),
      listener_(listener),
      apply_seconds_(metrics->Durations("raftkv_apply_duration_seconds",
                                        "Time to apply one batch of committed entries")),
      commit_note_(std::move(commit_note)),
      replay_from_(state()->applied().position.index),
      replay_to_(std::max(replay_from_, commit_note_.commit())),
      apply_loop_(state(), {.before_batch = std::bind_front(&Member::NoteCommit, this)},
                  std::bind_front(&Member::OnApplied, this)),
      transport_({identity.cluster_id, identity.history}, identity.id, identity.initial_cluster,
                 event_loop, options.initial_advertise_peer_urls[0].ToString(),
                 std::bind_front(&MemberListener::OnRefused, listener),
                 peer_certificates.to_show.get()),
      range_readers_(options.threads.pool(), "range-reader"),
      lanes_(
          &range_readers_,
          {.turns = options.threads.scans(), .slice_keys = Threshold(ScanLimits().slice_keys, 3)},
          memory),
      readers_(options.threads.pool(), "reader"),
      background_(1, "background"),
      raft_loop_(OptionsForRaft(options, memory),
                 MakeCore(options, identity.id, recovered(), commit_note_.commit()),
                 recovered().summary, &transport_, &apply_loop_, HooksForRaft()),
      log_writer_(engine(), recovered().log_store.get(), recovered().fence.get(),
                  std::bind_front(&Member::OnSynced, this), ObserveSyncs(metrics, listener),
                  ObserveMicroseconds(UpkeepDurations(metrics, UpkeepTask::kCut))),
      lease_loop_(OptionsForLeases(options), state(), &raft_loop_, HooksForLeases()),
      snapshot_sender_(
          OptionsForSnapshots(options, identity, peers_, &transport_),
          StoreChunkSource(engine(), identity.data_dir + "/" + kOutgoingSnapshotFolder, state()),
          std::bind_front(&Transport::AddressOf, &transport_),
          std::bind_front(&RaftLoop::OnSnapshotSent, &raft_loop_)) {
  raft_loop_.SetLogWriter(&log_writer_);
  lanes_.SpillTo(&spill_);
}

void Member::Measure(Scrape* out) {
  out->SetGauge("raftkv_replayed_entries", "Log entries applied again at this start",
                replay_to_ - replay_from_);
  out->SetGauge("raftkv_replay_seconds", "Time from opening the store to having applied them",
                replay_seconds_);
  out->SetCounter("raftkv_slow_applies_total",
                  "Batches that took longer than --warning-apply-duration", slow_applies_.load());
  AddMetrics(out, &raft_loop_, identity_.id);
  AddMetrics(out, &lease_loop_);
  AddMetrics(out, state());
  AddMetrics(out, &log_writer_);
  AddMetrics(out, lanes_.stats());
  AddMetrics(out, &snapshot_sender_);
  AddMetrics(out, snapshot_receiver_.get());
  AddMetrics(out, &transport_);
  SetQueueDepth(out, "apply", apply_loop_.queue_depth());
  SetQueueDepth(out, "readers", readers_.queue_depth());
  SetQueueDepth(out, "ranges", range_readers_.queue_depth());
}

RaftLoopHooks Member::HooksForRaft() {
  RaftLoopHooks hooks;
  hooks.role_changed = std::bind_front(&Member::OnRoleChange, this);
  hooks.membership_changed = std::bind_front(&Transport::SetMembers, &transport_);
  hooks.membership_committed = std::bind_front(&Member::OnMembershipCommitted, this);
  hooks.health_changed = std::bind_front(&MemberListener::OnHealthChange, listener_);
  hooks.installing = std::bind_front(&MemberListener::OnInstalling, listener_);
  hooks.snapshot_wanted = [this](NodeId to, Term term, Index first_index) {
    snapshot_sender_.Send(to, term, first_index);
  };
  hooks.removed = [this] { listener_->OnRemoved("its removal is committed"); };
  hooks.lease_frame = [this](NodeId from, peer::v1::Frame&& frame) {
    lease_loop_.OnFrame(from, std::move(frame));
  };
  hooks.backlog_changed = [this](BacklogUpdate update) {
    lease_loop_.OnBacklog(std::move(update));
  };
  hooks.replayed = [this] { listener_->OnHealthChange(raft_loop_.health()); };
  return hooks;
}

LeaseLoopHooks Member::HooksForLeases() {
  LeaseLoopHooks hooks;
  hooks.read_only = std::bind_front(&MemberListener::IsReadOnly, listener_);
  hooks.look_for_leader = std::bind_front(&MemberListener::LookForLeader, listener_);
  hooks.send = [this](NodeId to, const peer::v1::Frame& frame) { transport_.SendFrame(to, frame); };
  hooks.last_expiry_cost = [this] {
    return std::chrono::microseconds(apply_loop_.last_expiry_cpu_us());
  };
  return hooks;
}

Status Member::Start() {
  lease_loop_.Start();
  RAFTKV_ASSIGN_OR_RETURN(
      snapshot_receiver_,
      SnapshotReceiver::Start(identity_.data_dir + "/" + kIncomingSnapshotFolder,
                              StoreChunkSink(engine()),
                              std::bind_front(&Member::OnSnapshotReceived, this)));
  metrics_->Add(std::bind_front(&Member::Measure, this));
  metrics_->AddFromDisk(DatabaseMetrics(engine(), state()));
  metrics_->SetDiskCheck([this] {
    const Health health = raft_loop_.HealthFromOutside();
    return health.hangs() || health.cause == HealthCause::kReadsSlow;
  });
  return Status::Ok();
}

void Member::OnRoleChange(const raft::RoleChange& change) {
  const bool leads = change.role == raft::Role::kLeader;
  leads_in_term_ = leads ? change.term.value() : 0;
  lease_loop_.OnRoleChange(change);
  listener_->OnRoleChange(change);
  if (!leads) snapshot_sender_.CancelAll();
}

// A removal counts only once it is committed. A member that is told of its removal stops for good,
// and an uncommitted one may yet be undone.
void Member::OnMembershipCommitted(const Membership& membership) {
  listener_->OnMembershipCommitted(membership);
  for (const NodeId id : membership.removed) snapshot_sender_.Cancel(id);
}

void Member::OnSynced(std::span<raft::AppendTask> tasks) {
  // Send votes and acknowledgements from this thread. The raft thread would only delay them.
  for (const raft::AppendTask& task : tasks) transport_.Send(task.after_sync);
  raft_loop_.OnAppended(tasks.back().seq);
}

// Without the note, the next start is like one after a power failure. That is no reason to stop.
void Member::NoteCommit(LogPosition committed) {
  static auto* const pause = new LogPause;
  const Status noted = commit_note_.Write(committed);
  if (!noted.ok() && pause->Over()) LogWarning("{}", noted.message());
}

void Member::OnApplied(Index applied, uint64_t microseconds) {
  apply_seconds_->Observe(static_cast<double>(microseconds) * 1e-6);
  if (std::chrono::microseconds(microseconds) > options_.slow.apply) ++slow_applies_;
  raft_loop_.OnApplied(applied);
  listener_->OnApplied();
  if (is_replaying_ && applied >= replay_to_) {
    const double seconds =
        std::chrono::duration<double>(RaftLoop::Clock::now() - replay_start_).count();
    LogInfo("replayed entries={} seconds={:.3f}", replay_to_ - replay_from_, seconds);
    replay_seconds_ = seconds;
    is_replaying_ = false;
  }
}

void Member::OnSnapshotReceived(NodeId from, Term term, raft::SnapshotMeta snapshot) {
  const auto drop = [this, id = snapshot.id] {
    const Status dropped = engine()->DropStagedKv(id);
    if (!dropped.ok()) LogError("{}", dropped.message());
  };
  raft_loop_.OnSnapshotReady(from, term, std::move(snapshot), [this, drop](bool taken) {
    // Dropping a column family writes the MANIFEST, and the raft thread must not wait for that.
    if (!taken) background_.Post(drop);
  });
}

void Member::Propose(store::CommandType type, const std::string& body, Term only_in, Done done) {
  raft_loop_.Write(
      EncodeOwn(type, body),
      [done = std::move(done)](store::ApplyResult&& result) { done(std::move(result.status)); },
      {Claim::kOwn}, only_in);
}

// In this order, a snapshot that ends meanwhile is seen twice instead of not at all.
MemberProgress Member::progress() const {
  return {.apply_us = apply_loop_.apply_cpu_us(),
          .log_deleted_to = log_writer_.deleted_to(),
          .is_sending_snapshot = snapshot_sender_.sending(),
          .snapshots_delivered = snapshot_sender_.stats().completed};
}

StatusOr<HashKvAnswer> Member::AskHash(NodeId member, uint64_t revision,
                                       const ShouldStop& should_stop) {
  const std::optional<Url> url = transport_.AddressOf(member);
  if (!url) return Status(Code::kUnavailable, "its address is not known");
  return AskHashKv(
      {{identity_.cluster_id, identity_.history}, id(), member, *url, revision, peers_},
      should_stop);
}

void Member::HandLeadershipOn(std::chrono::milliseconds timeout) {
  const RaftStatus raft = raft_loop_.status();
  if (raft.role != raft::Role::kLeader || raft.membership->voters.size() < 2) return;
  auto moved = std::make_shared<std::promise<Status>>();
  raft_loop_.TransferLeadership(NodeId(),
                                [moved](const Status& status) { moved->set_value(status); });
  std::future<Status> future = moved->get_future();
  if (future.wait_for(timeout) != std::future_status::ready) {
    LogWarning("nobody has taken over leadership yet: the others will elect a leader");
    return;
  }
  LogInfo("handed leadership on: {}", future.get().ToString());
}

void Member::StopReceivingSnapshots() {
  if (snapshot_receiver_) snapshot_receiver_->Stop();
}

void Member::FailRequests() {
  lanes_.Stop();
  lease_loop_.Stop();
  raft_loop_.Stop();
}

// Each part stops before those that it passes work to.
void Member::Stop() {
  StopReceivingSnapshots();
  snapshot_sender_.Stop();
  FailRequests();
  log_writer_.Stop();
  apply_loop_.Stop();
  readers_.Stop();
  lanes_.Stop();
  range_readers_.Stop();
  background_.Stop();
  transport_.Stop();
}

}  // namespace raftkv::server
