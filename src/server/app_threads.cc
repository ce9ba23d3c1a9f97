// The composition root's second half: the threads of a node, and what they have to do with each
// other.

#include <optional>
#include <set>

#include "common/etcd_errors.h"
#include "common/log.h"
#include "common/random_id.h"
#include "server/app.h"
#include "server/peer/peer_hash.h"
#include "server/process/exposure.h"
#include "server/process/marker_file.h"
#include "server/snapshot/snapshot_store.h"
#include "wal/cut_entries.h"

namespace raftkv::server {
namespace {

constexpr size_t kReaderThreads = 2;
// What a member keeps of the log while all others are up to date. It learns that one stops or falls
// behind before so much is written.
constexpr uint64_t kIdleLogTailBytes = 16 << 20;
// How much a start may have to read of the WAL, beside what it replays.
constexpr uint64_t kLogFlushEntries = 10'000;
constexpr uint64_t kLogFlushBytes = 64 << 20;

}  // namespace

void App::StartThreads() {
  apply_loop_ = std::make_unique<store::ApplyLoop>(
      recovered_.kv_store.get(), store::ApplyLoopOptions{},
      [this](Index applied, uint64_t microseconds) { OnApplied(applied, microseconds); });
  event_loop_ = std::make_unique<rpc::EventLoop>();
  transport_ = std::make_unique<Transport>(
      options_.cluster_id, options_.id, options_.initial_cluster, event_loop_.get(),
      options_.initial_advertise_peer_urls[0].ToString(),
      [this](const std::string& reason) { OnRemoved(reason); }, peer_certificates_.to_show.get());
  readers_ = std::make_unique<WorkerPool>(kReaderThreads);
  background_ = std::make_unique<WorkerPool>(1);
  MakeSpaceKeepers();
  MakeRaftLoop();
  MakeLeaseLoop();
  StartSnapshotSender();
  log_writer_ = std::make_unique<wal::LogWriter>(
      engine_.get(), recovered_.log_store.get(), recovered_.fence.get(),
      [this](std::span<raft::AppendTask> tasks) {
        // The promises go out from here: a turn of the raft thread would only delay them.
        for (const raft::AppendTask& task : tasks) transport_->Send(task.after_sync);
        raft_loop_->OnAppended(tasks.back().seq);
      },
      [this](uint64_t microseconds) { metrics_.ObserveSync(microseconds); },
      [this](uint64_t microseconds) {
        metrics_.ObserveUpkeep(UpkeepTask::kCut, static_cast<double>(microseconds) * 1e-6);
      });
  raft_loop_->SetLogWriter(log_writer_.get());
  NodeApi::Parts parts;
  parts.engine = engine_.get();
  parts.store = recovered_.kv_store.get();
  parts.apply_loop = apply_loop_.get();
  parts.raft_loop = raft_loop_.get();
  parts.lease_loop = lease_loop_.get();
  parts.event_loop = event_loop_.get();
  parts.readers = readers_.get();
  parts.background = background_.get();
  parts.dialer = client_certificates_.dialer;
  parts.logins = logins_.get();
  parts.audit = audit_.get();
  parts.last_rights_change = recovered_.last_rights_change;
  parts.metrics = [this] { return metrics_.Collect(MetricSources()); };
  api_ =
      std::make_unique<NodeApi>(options_, parts, MakeMaintenanceWork(), recovered_.log.membership);
  lease_loop_->Start();
  MakeTokenUseSync();
  MakeSessionLimitsRequest();
  MakeUpkeep();
  AddPeriodicJobs();
  recovered_.kv_store->SetClusterObserver([this] {
    if (recovered_.kv_store->auth_stamp() != 0) ForbidCoreFiles();
    api_->cluster().UpdateFeatureLevel();
  });
}

void App::MakeSpaceKeepers() {
  const auto free_bytes = [this] { return FreeBytes(options_.data_dir); };
  SpaceWatchHooks watch;
  watch.free_bytes = free_bytes;
  watch.alarm_is_raised = [this] { return api_->alarms().Has(options_.id, etcdserverpb::NOSPACE); };
  watch.change_alarm = [this](bool raise) {
    api_->maintenance().ProposeAlarm(options_.id, etcdserverpb::NOSPACE, raise);
  };
  space_ = std::make_unique<SpaceWatch>(options_.free_space_reserve_bytes, std::move(watch));
  DefragmenterHooks hooks;
  hooks.free_bytes = free_bytes;
  hooks.disk_is_full = [this] { return space_->level() == DiskSpace::kFull; };
  hooks.on_rewritten = [this] { upkeep_->Tidy(); };
  defragmenter_ = std::make_unique<Defragmenter>(
      engine_.get(), recovered_.kv_store.get(),
      DefragmenterOptions{options_.defrag_rate_bytes, options_.free_space_reserve_bytes},
      std::move(hooks));
}

void App::AddPeriodicJobs() {
  using Time = PeriodicJobs::Clock::time_point;
  periodic_.Add([this](Time now) {
    space_->Step(now);
    metrics_.ObserveUpkeep(UpkeepTask::kSpace,
                           std::chrono::duration<double>(PeriodicJobs::Clock::now() - now).count());
  });
  // The level also depends on configurations that are in the log and not applied yet.
  periodic_.Add([this](Time) { api_->cluster().UpdateFeatureLevel(); });
  periodic_.Add([this](Time now) { replica_check_->Step(now); });
  periodic_.Add([this](Time now) { auto_compactor_->Step(now); });
  periodic_.Add([this](Time now) { defragmenter_->Step(now); });
  if (session_limits_) {
    periodic_.Add([this](Time now) { session_limits_->Step(recovered_.kv_store->applied(), now); });
  }
}

void App::MakeRaftLoop() {
  raft::Options raft_options;
  raft_options.id = options_.id;
  raft_options.run = recovered_.fence->run();
  raft_options.heartbeat_ticks = 1;
  raft_options.defer_commit = true;
  raft_options.store_idle_commit = true;
  raft_options.election_ticks = options_.election_timeout_ms / options_.heartbeat_interval_ms;
  auto core = std::make_unique<raft::Core>(raft_options, recovered_.StartingState(),
                                           *recovered_.log_store, Rng(RandomId()));

  RaftLoopOptions loop;
  loop.tick = std::chrono::milliseconds(options_.heartbeat_interval_ms);
  loop.request_timeout = std::chrono::milliseconds(options_.RequestTimeoutMs());
  loop.transfer_timeout = std::chrono::milliseconds(2 * options_.election_timeout_ms);
  loop.inflight_max = options_.max_inflight_requests;
  RaftLoopHooks hooks;
  hooks.role_changed = [this](const raft::RoleChange& change) { OnRoleChange(change); };
  hooks.membership_changed = [this](const Membership& membership) {
    transport_->SetMembers(membership);
  };
  // Not before: a member that is told that it was removed stops for good, and an uncommitted
  // removal may yet be undone.
  hooks.membership_committed = [this](const Membership& membership) {
    peer_service_->SetMembers(membership);
    for (const NodeId id : membership.removed) snapshot_sender_->Cancel(id);
  };
  hooks.installing = [this](const raft::SnapshotMeta& snapshot) {
    api_->cluster().SetBase(snapshot.membership);
  };
  hooks.snapshot_wanted = [this](NodeId to, Term term, Index first_index) {
    snapshot_sender_->Send(to, term, first_index);
  };
  hooks.removed = [this] { OnRemoved("its removal is committed"); };
  hooks.lease_frame = [this](NodeId from, peer::v1::Frame&& frame) {
    lease_loop_->OnFrame(from, std::move(frame));
  };
  raft_loop_ = std::make_unique<RaftLoop>(loop, std::move(core), transport_.get(),
                                          apply_loop_.get(), std::move(hooks));
}

void App::MakeLeaseLoop() {
  LeaseMemberOptions options;
  options.election_timeout = std::chrono::milliseconds(options_.election_timeout_ms);
  options.request_timeout = std::chrono::milliseconds(options_.RequestTimeoutMs());
  LeaseLoopHooks hooks;
  hooks.read_only = [this] { return !api_->alarms().CheckWrite().ok(); };
  hooks.look_for_leader = [this] { api_->leases().LookForLeader(); };
  lease_loop_ = std::make_unique<LeaseLoop>(options, recovered_.kv_store.get(), apply_loop_.get(),
                                            raft_loop_.get(), transport_.get(), std::move(hooks));
}

void App::MakeTokenUseSync() {
  TokenUseSync::Options options{options_.data_dir, options_.auth.token_ttl, options_.cluster_id,
                                options_.id, peer_certificates_.dialer};
  options.auth_is_on = [this] { return recovered_.kv_store->auth()->enabled(); };
  options.other_members = [this] {
    std::map<NodeId, Url> others;
    for (const NodeId id : api_->cluster().AppliedConfiguration().All()) {
      const std::optional<Url> url = transport_->AddressOf(id);
      if (id != options_.id && url) others.emplace(id, *url);
    }
    return others;
  };
  token_use_sync_ = std::make_unique<TokenUseSync>(std::move(options), logins_->tokens());
}

void App::StartSnapshotSender() {
  SnapshotSenderOptions options;
  options.cluster = options_.cluster_id;
  options.self = options_.id;
  options.advertise_url = options_.initial_advertise_peer_urls[0].ToString();
  options.dialer = peer_certificates_.dialer;
  options.rate_bytes = options_.snapshot_rate_bytes;
  snapshot_sender_ = std::make_unique<SnapshotSender>(
      options, StoreChunkSource(engine_.get(), options_.data_dir + "/snapshot.out"),
      [this](NodeId to) { return transport_->AddressOf(to); },
      [this](NodeId to, Index last) { raft_loop_->OnSnapshotSent(to, last); });
}

// Before the peer server, whose handlers use it.
Status App::StartSnapshotReceiver() {
  RAFTKV_ASSIGN_OR_RETURN(
      snapshot_receiver_,
      SnapshotReceiver::Start(options_.data_dir + "/snapshot.in", StoreChunkSink(engine_.get()),
                              [this](NodeId from, Term term, raft::SnapshotMeta meta) {
                                const uint64_t id = meta.id;
                                raft_loop_->OnSnapshotReady(
                                    from, term, std::move(meta), [this, id](bool taken) {
                                      if (taken) return;
                                      // Dropping a family writes the MANIFEST: not for the raft
                                      // thread.
                                      background_->Post([this, id] {
                                        const Status dropped = engine_->DropStagedKv(id);
                                        if (!dropped.ok()) LogError("{}", dropped.message());
                                      });
                                    });
                              }));
  return Status::Ok();
}

void App::MakeReplicaCheck() {
  ReplicaCheckHooks hooks;
  hooks.leads = [this] { return raft_loop_->status().role == raft::Role::kLeader; };
  hooks.others = [this] {
    std::set<NodeId> members = raft_loop_->status().membership->All();
    members.erase(options_.id);
    return members;
  };
  hooks.hash_own = [this]() -> StatusOr<HashKvAnswer> {
    RAFTKV_ASSIGN_OR_RETURN(const store::KvStore::Hash hash,
                            recovered_.kv_store->HashAt(0, [this] { return stopping_.load(); }));
    return AnswerOf(hash, recovered_.kv_store->applied());
  };
  hooks.ask = [this](NodeId id, uint64_t revision) -> StatusOr<HashKvAnswer> {
    const std::optional<Url> url = transport_->AddressOf(id);
    if (!url) return Status(Code::kUnavailable, "its address is not known");
    HashKvQuestion question{options_.cluster_id, options_.id, id, *url, revision};
    question.dialer = peer_certificates_.dialer;
    return AskHashKv(question, [this] { return stopping_.load(); });
  };
  hooks.raise_alarm = [this](NodeId id) {
    api_->maintenance().ProposeAlarm(id, etcdserverpb::CORRUPT, /*raise=*/true);
  };
  hooks.post = [this](std::function<void()> work) { background_->Post(std::move(work)); };
  replica_check_ = std::make_unique<ReplicaCheck>(
      options_.id, std::chrono::seconds(options_.corrupt_check_time_s), std::move(hooks));
}

void App::MakeSessionLimitsRequest() {
  if (!options_.max_sessions && !options_.session_ttl_ms) return;
  SessionLimitsHooks hooks;
  hooks.leads = [this] { return Term(leads_in_term_); };
  hooks.propose = [this](const store::SessionLimits& limits, std::function<void(Status)> done) {
    api_->maintenance().ProposeSessionLimits(limits, std::move(done));
  };
  hooks.warn = [](const std::string& warning) { LogWarning("{}", warning); };
  session_limits_ = std::make_unique<SessionLimitsRequest>(
      options_.max_sessions, options_.session_ttl_ms, std::move(hooks));
}

void App::MakeAutoCompactor() {
  AutoCompactorHooks hooks;
  hooks.leads = [this] { return raft_loop_->status().role == raft::Role::kLeader; };
  hooks.revision = [this] { return static_cast<uint64_t>(recovered_.kv_store->revision()); };
  hooks.compact = [this](uint64_t revision, const std::function<void(Status)>& done) {
    etcdserverpb::CompactionRequest request;
    request.set_revision(static_cast<int64_t>(revision));
    api_->kv().Compact(std::move(request), OwnContext(),
                       [done](Status status, etcdserverpb::CompactionResponse&&) { done(status); });
  };
  auto_compactor_ = std::make_unique<AutoCompactor>(options_.auto_compaction, std::move(hooks));
}

void App::MakeUpkeep() {
  MakeReplicaCheck();
  MakeAutoCompactor();
  UpkeepOptions options;
  options.flush = {options_.replay_entries_max, options_.replay_bytes_max,
                   options_.replay_ms_max * 1000};
  options.log_tail_entries = options_.snapshot_catchup_entries;
  options.log_tail_bytes = options_.snapshot_catchup_bytes;
  options.log_tail_bytes_idle = kIdleLogTailBytes;
  options.log_flush_entries = kLogFlushEntries;
  options.log_flush_bytes = kLogFlushBytes;
  UpkeepHooks hooks;
  hooks.applied = [this] { return recovered_.kv_store->applied().position.index; };
  hooks.durable_applied = [this]() -> StatusOr<Index> {
    RAFTKV_ASSIGN_OR_RETURN(const store::AppliedRecord durable,
                            recovered_.kv_store->DurableApplied());
    return durable.position.index;
  };
  hooks.bytes_applied = [this] { return raft_loop_->bytes_applied(); };
  hooks.apply_us = [this] { return apply_loop_->apply_cpu_us(); };
  hooks.log_first = [this] { return raft_loop_->status().first; };
  hooks.first_needed = [this] {
    const RaftStatus status = raft_loop_->status();
    // A follower may become the leader of a member that is behind.
    if (status.role != raft::Role::kLeader) return std::max(status.first, status.held_by_all + 1);
    return FirstNeeded(status.peers, status.first);
  };
  hooks.flush = [this] { return engine_->FlushKv(); };
  hooks.flush_log = [this] { return engine_->FlushLog(); };
  hooks.cut = [this](Index index) { raft_loop_->CutLog(index); };
  hooks.deleted_to = [this] { return log_writer_->deleted_to(); };
  // What a snapshot being sent does not hold must still be there when it has arrived.
  hooks.hold_cut = [this] { return snapshot_sender_->sending(); };
  hooks.space = [this] { return space_->level(); };
  hooks.fit_merges = [this, limiter = store::MergeLimiter(engine_.get())]() mutable {
    return limiter.FitTo(space_->free_bytes());
  };
  hooks.merge_away_cut = [this](Index first) {
    // The merge may have to wait for others, and flushes must not wait with it.
    background_->Post([this, first] {
      if (stopping_) return;
      const Status merged = wal::MergeAwayCutEntries(engine_.get(), first, space_->free_bytes());
      if (!merged.ok()) LogError("{}", merged.message());
    });
  };
  hooks.took = [this](UpkeepTask task, double seconds) { metrics_.ObserveUpkeep(task, seconds); };
  upkeep_ = std::make_unique<Upkeep>(options, std::move(hooks));
}

void App::OnApplied(Index applied, uint64_t microseconds) {
  metrics_.ObserveApply(microseconds);
  raft_loop_->OnApplied(applied);
  if (session_limits_) session_limits_->OnApplied(recovered_.kv_store->applied());
  if (replay_to_ > replay_from_ && applied >= replay_to_) {
    const double seconds =
        std::chrono::duration<double>(RaftLoop::Clock::now() - replay_start_).count();
    LogInfo("replayed entries={} seconds={:.3f}", replay_to_ - replay_from_, seconds);
    metrics_.SetReplay(replay_to_ - replay_from_, seconds);
    replay_from_ = replay_to_;
  }
}

void App::OnRoleChange(const raft::RoleChange& change) {
  if (ClientApi* api = serving_.load()) api->SetServing(!change.leader.none() && !stopping_);
  leads_in_term_ = change.role == raft::Role::kLeader ? change.term.value() : 0;
  lease_loop_->OnRoleChange(change);
  if (!change.leader.none()) api_->cluster().PublishAttributes();
  if (change.role == raft::Role::kLeader) api_->revisions().RaiseIfRestored();
  if (change.role != raft::Role::kLeader) snapshot_sender_->CancelAll();
}

// --- The end ----------------------------------------------------------------------------------

std::string App::end_reason() const {
  std::lock_guard lock(end_mutex_);
  return end_reason_;
}

void App::End(const std::string& reason) {
  {
    std::lock_guard lock(end_mutex_);
    if (!end_reason_.empty()) return;
    end_reason_ = reason;
  }
  LogError("can't go on: {}", reason);
  if (on_end_) on_end_();
}

void App::OnRemoved(const std::string& reason) {
  // So that it is not started again by whatever keeps it running, to be refused by everyone.
  const Status marked = WriteMarkerFile(options_.data_dir + "/" + kRemovedMarker, reason + "\n");
  if (!marked.ok()) LogError("{}", marked.message());
  End("this member was removed from the cluster (" + reason +
      "); to join again, remove its data directory and add it as a new member");
}

// --- What others may know ---------------------------------------------------------------------

JoinedCluster App::KnownCluster() const {
  const RaftStatus status = raft_loop_->status();
  JoinedCluster cluster;
  cluster.cluster = options_.cluster_id;
  cluster.self = options_.id;
  cluster.leader = status.leader;
  if (status.membership == nullptr) return cluster;
  for (const etcdserverpb::Member& member : api_->cluster().Describe(*status.membership)) {
    ClusterMember& out = cluster.members.emplace_back();
    out.id = NodeId(member.id());
    out.name = member.name();
    out.peer_urls.assign(member.peerurls().begin(), member.peerurls().end());
    out.learner = member.islearner();
  }
  // So that one that comes back with an empty directory is told.
  for (const NodeId id : status.membership->removed) {
    const auto info = status.membership->info.find(id);
    if (info == status.membership->info.end()) continue;
    cluster.members.push_back(
        {id, "", info->second.peer_urls, /*learner=*/false, /*removed=*/true});
  }
  return cluster;
}

MaintenanceWork App::MakeMaintenanceWork() {
  MaintenanceWork work;
  work.defragment = [this](const std::function<bool()>& give_up) {
    return defragmenter_->Run(give_up);
  };
  work.backup = [this](BackupScope scope, const WriteBackupPiece& write) {
    if (stopping_) return ErrStopped();
    return WriteBackup(engine_.get(), options_.data_dir, scope, [&](std::string_view piece) {
      return stopping_ ? ErrStopped() : write(piece);
    });
  };
  work.room_bytes = [this] { return space_->room_bytes(); };
  return work;
}

}  // namespace raftkv::server
