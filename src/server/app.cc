#include "server/app.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <utility>

#include "backup/place/open_place.h"
#include "common/errors/reason.h"
#include "common/etcd_errors.h"
#include "common/events/events.h"
#include "common/log.h"
#include "common/log_pause.h"
#include "common/stop.h"
#include "server/metrics/part_metrics.h"
#include "server/node/memory_keeper.h"
#include "server/process/exposure.h"

namespace raftkv::server {
namespace {

// How long a clean stop waits for another leader and, counted from its beginning, for calls that
// are under way. The steps behind them need the rest of kStopBound (stop_signals.h).
constexpr auto kHandOverBound = std::chrono::milliseconds(600);
constexpr auto kCallsBound = std::chrono::milliseconds(900);

}  // namespace

App::App(ServerOptions options, std::function<void()> on_end, std::stop_token stop)
    : options_(std::move(options)),
      on_end_(std::move(on_end)),
      stop_(std::move(stop)),
      memory_(FirstMemoryBudget(options_)) {}

App::~App() { (void)Stop(); }

// --- Start ------------------------------------------------------------------------------------

Status App::Start() {
  RecordEvent(EventKind::kProcess, LogLevel::kInfo, fmt::format("starting version {}", Version()));
  RAFTKV_RETURN_IF_ERROR(Open());
  if (stop_.stop_requested()) return ErrStopRequested();
  RAFTKV_ASSIGN_OR_RETURN(wal::CommitNote commit_note,
                          wal::CommitNote::Open(identity().data_dir + "/" + wal::kFenceFile,
                                                directory_.started->data.recovered.log));
  Assemble(std::move(commit_note));
  // Start the event loop before anything can fail, because stopping the other parts needs it.
  event_loop_->Start();
  std::vector<rpc::EventLoop*> for_clients;
  while (for_clients.size() < options_.threads.client_loops()) {
    for_clients.emplace_back(&client_loops_.emplace_back())
        ->Start("client-loop", /*is_for_clients=*/true);
  }
  if (for_clients.empty()) for_clients = {event_loop_.get()};
  RAFTKV_RETURN_IF_ERROR(member_->Start());
  RAFTKV_RETURN_IF_ERROR(
      front_ends_->Start(certificates_, event_loop_.get(), for_clients,
                         std::bind_front(&MemberJobs::OnNotes, &housekeeping_->jobs())));
  member_->StartRaft();
  housekeeping_->Start();
  recovery_watch_->Start();
  has_started_ = true;
  LogServing();
  return Status::Ok();
}

Status App::Open() {
  // Certificates come first, so that an unusable file is reported at once.
  RAFTKV_ASSIGN_OR_RETURN(certificates_, OpenCertificates(options_));
  RAFTKV_ASSIGN_OR_RETURN(descriptors_, ClaimDescriptors());
  if (backup::PlaceOptions place = options_.backup.to; !place.place.empty()) {
    // The backup may share a disk with the data, which must never run out for its sake.
    place.keep_free_bytes = 2 * options_.free_space_reserve_bytes;
    RAFTKV_ASSIGN_OR_RETURN(backup_place_, backup::OpenPlace(place));
  }
  RAFTKV_ASSIGN_OR_RETURN(
      directory_, OpenNodeDirectory(options_, memory_, certificates_, descriptors_.tables_max,
                                    backup_place_.get(), stop_));
  RAFTKV_ASSIGN_OR_RETURN(authentication_,
                          OpenAuthentication(options_, identity().id, &memory_.refusals()));
  RAFTKV_RETURN_IF_ERROR(RecordStart(identity().data_dir, &directory_.started->data));
  // Not earlier: a start that is refused must leave the directory as it is.
  journal_.Open(identity().data_dir);
  // Entries that are not applied yet may turn authentication on, and their secrets are in memory
  // before they are applied.
  const datadir::Recovered& recovered = directory_.started->data.recovered;
  if (recovered.kv_store->auth_stamp() != 0 ||
      recovered.summary.last_rights_change() > recovered.kv_store->applied().position.index) {
    ForbidCoreFiles();
  }
  return Status::Ok();
}

void App::Assemble(wal::CommitNote commit_note) {
  event_loop_ = std::make_unique<rpc::EventLoop>();
  member_ = std::make_unique<Member>(options_, identity(), &memory_, directory_.started->data,
                                     std::move(commit_note), certificates_.peer, event_loop_.get(),
                                     &metrics_, static_cast<MemberListener*>(this));
  // The member has copied the list of lease commands, so free this one.
  directory_.started->data.recovered.summary.ForgetLeaseCommandsTo(member_->recovered().log.last);
  recovery_watch_ =
      std::make_unique<RecoveryWatch>(options_, *directory_.started, member_.get(), certificates_,
                                      &metrics_, std::bind_front(&App::End, this));

  NodeApi::Parts parts;
  parts.engine = member_->engine();
  parts.store = member_->state();
  parts.apply_loop = &member_->apply_loop();
  parts.raft_loop = &member_->raft_loop();
  parts.lease_loop = &member_->lease_loop();
  if (options_.threads.client_loops() == 0) parts.event_loop = event_loop_.get();
  parts.readers = &member_->readers();
  parts.lanes = &member_->lanes();
  parts.background = &member_->background();
  parts.members = {{identity().cluster_id, identity().history},
                   identity().id,
                   certificates_.peer.dialer,
                   std::bind_front(&Transport::AddressOf, &member_->transport())};
  parts.logins = authentication_.logins.get();
  parts.audit = authentication_.audit.get();
  parts.last_rights_change = member_->recovered().summary.last_rights_change();
  parts.journal = &journal_;
  parts.memory = &memory_;
  parts.metrics = [this] { return metrics_.Collect(); };
  parts.complete_report = [this](auto* report) {
    housekeeping_->AddToReport(report);
    recovery_watch_->AddToReport(report);
  };
  api_ = std::make_unique<NodeApi>(options_, identity(), parts, MakeMaintenanceWork(),
                                   member_->recovered().log.membership);
  metrics_.Add([this](Scrape* out) {
    AddMetrics(out, api_->watch().loop().stats());
    AddMetrics(out, &memory_);
    AddMetrics(out, authentication_.logins.get(), authentication_.audit.get());
    AddMetrics(out, "client", certificates_.client.own.get());
    AddMetrics(out, "peer", certificates_.peer.own.get());
  });
  recovery_watch_->Guard(api_.get());
  api_->cluster().SetForeignNodes(
      [this] { return recovery_watch_->supervisor().ForeignNodesEverSeen(); });
  for (const MemberOptions& each : identity().initial_cluster)
    journal_.NameMember(each.id.value(), each.name);
  journal_.NameMember(identity().id.value(), options_.name);
  state_events_.Look(*member_->state(), /*is_news=*/false);
  member_->state()->SetClusterObserver([this] {
    state_events_.Look(*member_->state(), member_->raft_loop().has_replayed());
    if (member_->state()->auth_stamp() != 0) ForbidCoreFiles();
    housekeeping_->jobs().OnClusterChanged();
    front_ends_->RefuseOldMembers();
  });

  Tokens* const tokens = authentication_.logins->tokens();
  housekeeping_ = std::make_unique<Housekeeping>(
      options_, member_.get(), api_.get(), tokens, certificates_.peer.dialer, backup_place_.get(),
      &recovery_watch_->supervisor().rollbacks(), &metrics_);
  front_ends_ = std::make_unique<FrontEnds>(options_, descriptors_, member_.get(), api_.get(),
                                            recovery_watch_.get(), tokens, &metrics_);
}

MaintenanceWork App::MakeMaintenanceWork() {
  MaintenanceWork work;
  work.defragment = [this](const std::function<bool()>& give_up) {
    return housekeeping_->jobs().merges().Defragment(give_up);
  };
  work.backup = [this](const BackupRequest& request, const WriteBackupPiece& write) {
    if (stopping_) return ErrStopped();
    return housekeeping_->backups().Send(
        request, [&](std::string_view piece) { return stopping_ ? ErrStopped() : write(piece); });
  };
  work.size_limit = [this](uint64_t bytes) {
    return housekeeping_->jobs().space().SizeLimit(bytes);
  };
  return work;
}

bool App::WaitUntilWorking() {
  constexpr auto kPause = std::chrono::milliseconds(20);
  do {
    const auto answer = std::make_shared<std::promise<bool>>();
    std::future<bool> works = answer->get_future();
    member_->ReadBarrier([answer](const Status& status) { answer->set_value(status.ok()); });
    while (works.wait_for(kPause) != std::future_status::ready) {
      if (stop_.stop_requested()) return false;
    }
    if (!works.get() || !api_->path().CheckNotWithheld().ok()) continue;
    // Scripts go on with the list of members, and expect this one's name and client URLs there. They
    // also expect a member that was added as a voter to serve them, which it does once it is promoted.
    // Both take a write, which a sick cluster may refuse, so the wait is bounded.
    const auto has_joined = [this] {
      const RaftLoop& loop = member_->raft_loop();
      if (!loop.votes() && loop.status().membership->IsMeantToVote(identity().id)) return false;
      return std::ranges::count(member_->state()->Members(), identity().id.value(),
                                &etcdserverpb::Member::id) > 0;
    };
    for (int pauses = 0; pauses < 100 && !has_joined(); ++pauses) {
      if (WaitForStop(stop_, kPause)) return false;
    }
    return true;
  } while (!WaitForStop(stop_, kPause));
  return false;
}

void App::PassThroughEventLoops(std::function<void()> work) {
  work = [this, work] { event_loop_->Post(work); };
  for (rpc::EventLoop& loop : client_loops_) work = [&loop, work] { loop.Post(work); };
  work();
}

void App::LogServing() const {
  const bool needs_login = member_->state()->auth_stamp() != 0;
  if (const std::string exposure = DescribeExposure(options_, needs_login); !exposure.empty()) {
    LogWarning("{}", exposure);
  }
  const std::vector<Url>& http = options_.listen_http_urls;
  LogInfo("serving client={} http={} peer={}", options_.listen_client_urls[0].ToString(),
          http.empty() ? "same" : http[0].ToString(), options_.listen_peer_urls[0].ToString());
}

// --- What the member reports ------------------------------------------------------------------

void App::OnRoleChange(const raft::RoleChange& change) {
  knows_leader_ = !change.leader.none();
  api_->recorder().OnLeaderChange(knows_leader_);
  if (change.role == raft::Role::kLeader)
    journal_.trends().AddWonElection(NowMs(), change.term.value());
  UpdateGrpcHealth();
  housekeeping_->jobs().OnRoleChange(change);
}

void App::OnHealthChange(Health health) {
  UpdateGrpcHealth();
  if (!health.misses_changes()) return;
  api_->watch().EndStreamsThatRequireLeader();
  api_->leases().EndUnservableStreams();
}

void App::UpdateGrpcHealth() {
  const std::lock_guard lock(grpc_health_mutex_);
  const RaftLoop& raft = member_->raft_loop();
  front_ends_->SetServing(knows_leader_ && raft.has_replayed() && !raft.health().is_sick() &&
                          api_->path().CheckNotWithheld().ok() && !stopping_);
}

void App::OnMembershipCommitted(const Membership& membership) {
  front_ends_->SetMembers(membership);
}

void App::OnInstalling(const raft::SnapshotMeta& snapshot) {
  api_->cluster().SetBase(snapshot.membership);
}

void App::OnLogSynced(std::chrono::microseconds took) { api_->recorder().OnLogSynced(took); }

void App::OnApplied() { housekeeping_->jobs().OnApplied(); }

bool App::IsReadOnly() { return !api_->path().CheckWritable().ok(); }

void App::LookForLeader() {
  api_->leases().LookForLeader();
  api_->lock_retries().Tick();
  if (knows_leader_) UpdateGrpcHealth();
  // Clients that share the loop notice a hang by themselves, because their pings get no answer.
  if (!client_loops_.empty() && !stopping_ && member_->raft_loop().LookForHang())
    OnHealthChange(member_->raft_loop().health());
  // The event loop logs every other verdict itself.
  static auto* const pause = new LogPause;
  const Health health = member_->raft_loop().HealthFromOutside();
  if (health.cause == HealthCause::kLoopHangs && pause->Over())
    LogEvent(EventKind::kHealth, LogLevel::kWarning, "{}", LogLineFor(health));
}

void App::OnRemoved(const std::string& reason) {
  recovery_watch_->supervisor().OnRemoved(reason);
  End("this member was removed from the cluster (" + reason + ")");
}

void App::OnRefused(const Status& refusal) {
  if (refusal.reason() == Reason::kRemoved) return OnRemoved(refusal.message());
  recovery_watch_->supervisor().OnRefusal();
}

void App::End(const std::string& reason) {
  {
    std::lock_guard lock(end_mutex_);
    if (!end_reason_.empty()) return;
    end_reason_ = reason;
  }
  LogEvent(EventKind::kProcess, LogLevel::kError, "can't go on: {}", end_reason());
  if (on_end_) on_end_();
}

std::string App::end_reason() const {
  std::lock_guard lock(end_mutex_);
  return end_reason_;
}

// --- Stop -------------------------------------------------------------------------------------

Status App::Stop() {
  if (stopping_.exchange(true)) return Status::Ok();
  if (member_) {
    const auto deadline = std::chrono::system_clock::now() + kCallsBound;
    recovery_watch_->Stop();
    housekeeping_->jobs().BeginStop();
    if (has_started_) {
      front_ends_->SetServing(false);
      // Transfer leadership first. The later steps may wait for the disk, and the other members
      // should not wait with them.
      member_->HandLeadershipOn(kHandOverBound);
    }
    // End long work, so that the calls that wait for it can finish.
    api_->StopStreams();
    api_->maintenance().StopHashing();
    authentication_.logins->Stop();
    housekeeping_->Stop();
    member_->StopReceivingSnapshots();
    front_ends_->StopServingClients(deadline);
    housekeeping_->StopSavingTokenUses();
    housekeeping_->FinishBackup();
    // A canceled merge may outlast the time for a stop, so clients and the backup must not wait for it.
    housekeeping_->jobs().merges().Stop();

    member_->Stop();
    front_ends_->StopServingMembers();
    api_->Stop();
    for (rpc::EventLoop& loop : client_loops_) loop.Stop();
    event_loop_->Stop();
  }
  journal_.Close();
  // Flush, so that the next start replays nothing.
  return directory_.started ? directory_.started->data.engine->FlushAll() : Status::Ok();
}

}  // namespace raftkv::server
