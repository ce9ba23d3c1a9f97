#include "server/app.h"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <future>
#include <thread>

#include "common/log.h"
#include "common/stop.h"
#include "server/peer/first_start_wait.h"
#include "server/process/exposure.h"
#include "server/process/foreign_directory.h"
#include "server/process/marker_file.h"
#include "store/files/engine_files.h"
#include "store/files/manifest_check.h"
#include "store/files/wal_scanner.h"
#include "tls/credentials.h"

namespace raftkv::server {
namespace {

namespace fs = std::filesystem;

// How long a clean stop waits for another leader and, counted from its beginning, for calls that
// are under way. The steps behind them need the rest of kStopBound (stop_signals.h).
constexpr auto kHandOverBound = std::chrono::milliseconds(600);
constexpr auto kCallsBound = std::chrono::milliseconds(900);
// For calls that came in while others took all of that time.
constexpr auto kLateCallsBound = std::chrono::milliseconds(100);

// How long a node that joins asks the members of the cluster who it is.
constexpr auto kJoinTimeout = std::chrono::seconds(30);

// For the answer to a node that joins, which gives up after two seconds.
constexpr auto kMembersTimeout = std::chrono::milliseconds(1500);

Status MakeDirectory(const std::string& path) {
  // If a power failure took the directory, this node would start anew, its promises forgotten.
  if (const Status status = store::MakeDirectories(path); !status.ok()) {
    return {status.code(), status.message() + "; choose a --data-dir this user may write"};
  }
  // Keys and values are nobody else's business.
  chmod(path.c_str(), 0700);
  return Status::Ok();
}

double SecondsSince(RaftLoop::Clock::time_point begin) {
  return std::chrono::duration<double>(RaftLoop::Clock::now() - begin).count();
}

store::EngineOptions MakeEngineOptions(const ServerOptions& options, int tables_max) {
  store::EngineOptions engine;
  engine.path = options.data_dir + "/db";
  engine.block_cache_bytes = options.block_cache_bytes;
  engine.kv_memtable_bytes = options.memtable_bytes;
  engine.wal_bytes_max = options.wal_bytes_max;
  engine.open_tables_max = tables_max;
  return engine;
}

// The names that this program, and RocksDB while it makes one (.tmp), give to checkpoints. What an
// operator keeps here under another name, or as a file, is not ours.
bool IsCheckpoint(std::string_view name) {
  if (name.ends_with(".tmp")) name.remove_suffix(4);
  if (name == "snapshot.out") return true;
  if (!name.starts_with(kBackupDirectoryPrefix)) return false;
  name.remove_prefix(kBackupDirectoryPrefix.size());
  return !name.empty() && name.find_first_not_of("0123456789") == std::string_view::npos;
}

}  // namespace

App::App(ServerOptions options, std::function<void()> on_end, std::stop_token stop)
    : options_(std::move(options)), on_end_(std::move(on_end)), stop_(std::move(stop)) {}

App::~App() {
  if (!stopped_) (void)Stop();
}

Status App::Start() {
  RAFTKV_RETURN_IF_ERROR(OpenCertificates());
  RAFTKV_ASSIGN_OR_RETURN(descriptors_, ClaimDescriptors());
  RAFTKV_RETURN_IF_ERROR(OpenDirectory());
  RAFTKV_RETURN_IF_ERROR(CheckIdentity());
  RAFTKV_RETURN_IF_ERROR(OpenLogins());
  RAFTKV_RETURN_IF_ERROR(Recover());
  if (stop_.stop_requested()) return ErrStopRequested();
  // A replay may switch authentication on, and its entries with their secrets are in memory before.
  if (recovered_.kv_store->auth_stamp() != 0 || recovered_.last_rights_change > replay_from_) {
    ForbidCoreFiles();
  }
  StartThreads();
  RAFTKV_RETURN_IF_ERROR(StartServers());
  raft_loop_->Start(event_loop_.get());
  upkeep_->Start();
  if (!options_.auth.jwt) token_use_sync_->Start();
  periodic_.Start();
  const bool needs_login = recovered_.kv_store->auth_stamp() != 0;
  if (const std::string exposure = DescribeExposure(options_, needs_login); !exposure.empty()) {
    LogWarning("{}", exposure);
  }
  const std::vector<Url>& http = options_.listen_http_urls;
  LogInfo("serving client={} http={} peer={}", options_.listen_client_urls[0].ToString(),
          http.empty() ? "same" : http[0].ToString(), options_.listen_peer_urls[0].ToString());
  return Status::Ok();
}

// Runs before anything else starts, so that an unusable file is reported at once.
Status App::OpenCertificates() {
  if (!options_.cipher_suites.empty()) {
    const Status set = tls::SetCipherSuites(options_.cipher_suites);
    if (!set.ok()) return {set.code(), "--cipher-suites: " + set.message()};
  }
  std::vector<Url> urls = options_.listen_client_urls;
  urls.insert(urls.end(), options_.listen_http_urls.begin(), options_.listen_http_urls.end());
  const auto plain = std::ranges::find_if_not(urls, &Url::is_https);
  if (plain != urls.end() && options_.client_tls.has_certificate()) {
    LogWarning(
        "clients are served without TLS at {}, although there is a --cert-file; for TLS, make "
        "it an https:// URL",
        plain->ToString());
  }
  const auto plain_peers = std::ranges::find_if_not(options_.listen_peer_urls, &Url::is_https);
  if (plain_peers != options_.listen_peer_urls.end() && options_.peer_tls.has_certificate()) {
    LogWarning(
        "other members may connect to {} without TLS, and so may anybody who reaches it; once all "
        "members have certificates, make it an https:// URL",
        plain_peers->ToString());
  }
  RAFTKV_ASSIGN_OR_RETURN(client_certificates_,
                          PortCertificates::Open(options_.client_tls, options_.peer_tls.ca_file));
  RAFTKV_ASSIGN_OR_RETURN(peer_certificates_, PortCertificates::Open(options_.peer_tls));
  return Status::Ok();
}

Status App::OpenLogins() {
  const AuthOptions& auth = options_.auth;
  if (!auth.audit_file.empty()) {
    RAFTKV_ASSIGN_OR_RETURN(audit_, AuditLog::Open(auth.audit_file, auth.audit_level, options_.id));
  }
  std::unique_ptr<Jwt> jwt;
  if (auth.jwt) {
    RAFTKV_ASSIGN_OR_RETURN(jwt, Jwt::Open(*auth.jwt));
  }
  logins_ = std::make_unique<Logins>(auth, std::move(jwt));
  return Status::Ok();
}

AcceptorTls App::PeerTls() const {
  return {peer_certificates_.own.get(), options_.needs_tls_1_3, /*at_http_urls=*/true};
}

// --- Disk -------------------------------------------------------------------------------------

// A new member of a new cluster knows who it is from its flags; one that joins asks the others.
Status App::BootstrapDirectory(const store::EngineOptions& engine) const {
  store::NodeIdentity identity;
  identity.cluster = options_.cluster_id;
  identity.node = options_.id;
  identity.node_name = options_.name;
  Membership membership;
  if (options_.join_existing) {
    std::vector<Url> others;
    for (const MemberOptions& member : options_.initial_cluster) {
      if (member.name != options_.name) others.push_back(member.peer_url);
    }
    LogInfo("joining a cluster: asking {} of its members who this node is", others.size());
    RAFTKV_ASSIGN_OR_RETURN(const JoinedCluster cluster,
                            AskToJoin(others, options_.initial_advertise_peer_urls, kJoinTimeout,
                                      stop_, peer_certificates_.dialer));
    identity.cluster = cluster.cluster;
    identity.node = cluster.self;
    // No members: it never campaigns, and learns of the others from the leader's log or snapshot.
  } else {
    if (options_.initial_cluster.size() > 1) {
      FirstStartOptions first;
      first.record_path = options_.data_dir + "/" + wal::kFirstStartFile;
      first.cluster = options_.cluster_id;
      first.self = options_.id;
      first.members = options_.initial_cluster;
      first.listen_peer_urls = options_.listen_peer_urls;
      first.tls = PeerTls();
      first.dialer = peer_certificates_.dialer;
      RAFTKV_RETURN_IF_ERROR(WaitForFirstStart(first, stop_));
    }
    for (const MemberOptions& member : options_.initial_cluster) {
      membership.voters.insert(member.id);
      membership.info[member.id].peer_urls = {member.peer_url.ToString()};
    }
  }
  RAFTKV_RETURN_IF_ERROR(
      store::Engine::Bootstrap(engine, identity, wal::LogStore::BootstrapRecords(membership)));
  LogInfo("bootstrapped dir={} cluster={:x} node={:x}", options_.data_dir, identity.cluster.value(),
          identity.node.value());
  return Status::Ok();
}

Status App::OpenDirectory() {
  RAFTKV_RETURN_IF_ERROR(CheckNotForeign(options_.data_dir));
  RAFTKV_RETURN_IF_ERROR(MakeDirectory(options_.data_dir));
  RAFTKV_ASSIGN_OR_RETURN(lock_, store::DirectoryLock::Acquire(options_.data_dir));
  if (fs::exists(options_.data_dir + "/" + kRemovedMarker)) {
    return {Code::kFailedPrecondition,
            options_.data_dir +
                " belongs to a member that was removed from its cluster and can't come back; to "
                "join again, remove the directory, run raftkvctl member add and start with "
                "--initial-cluster-state existing"};
  }
  store::EngineOptions engine = MakeEngineOptions(options_, descriptors_.tables_max);
  // Only a directory that never held a node is bootstrapped. The marker outlives a deleted
  // database: a node that lost its log must not come back as an empty one with the same vote.
  const std::string marker = options_.data_dir + "/" + kMemberMarker;
  if (!fs::exists(engine.path)) {
    if (fs::exists(marker) || fs::exists(options_.data_dir + "/" + wal::kFenceFile)) {
      return {
          Code::kCorruption,
          options_.data_dir +
              " belonged to a node, but its database (db) is gone; restore it "
              "from a copy. Starting empty under the same identity could lose acknowledged writes"};
    }
    RAFTKV_RETURN_IF_ERROR(BootstrapDirectory(engine));
  }
  // What an earlier process did not get to remove.
  std::error_code ignored;
  for (const auto& entry : fs::directory_iterator(options_.data_dir, ignored)) {
    if (entry.is_directory(ignored) && IsCheckpoint(entry.path().filename().native())) {
      RAFTKV_RETURN_IF_ERROR(store::RemoveTree(entry.path()));
    }
  }
  // RocksDB takes some damage in either for an honest end and opens an older state (docs/internals/durability.md).
  RAFTKV_RETURN_IF_ERROR(store::CheckManifest(engine.path));
  const auto begin = RaftLoop::Clock::now();
  RAFTKV_ASSIGN_OR_RETURN(const store::WalScan scan,
                          store::ScanWalFiles(engine.path, nullptr, stop_));
  const double scan_seconds = SecondsSince(begin);
  engine.wal_recovery = scan.recovery;
  if (scan.recovery == store::WalRecovery::kTornTail) {
    RAFTKV_RETURN_IF_ERROR(CheckBeforeDropping(engine));
    LogWarning("a crash cut off a write in {} at offset {}: {} bytes dropped", scan.torn_file,
               scan.torn_offset, scan.torn_bytes);
  }
  RAFTKV_ASSIGN_OR_RETURN(engine_, store::Engine::Open(engine));
  uint64_t wal_bytes = 0;
  for (const store::WalFileReport& file : scan.files) wal_bytes += file.bytes;
  LogInfo("opened wal_bytes={} scan_seconds={:.3f} open_seconds={:.3f}", wal_bytes, scan_seconds,
          SecondsSince(begin) - scan_seconds);
  return WriteMarkerFile(marker, engine_->identity().node_name + "\n");
}

Status App::CheckIdentity() {
  const store::NodeIdentity& found = engine_->identity();
  if (options_.join_existing && found.node_name == options_.name) {
    // The cluster gave this node its id, and may have had other members when it was made.
    options_.id = found.node;
    options_.cluster_id = found.cluster;
    return Status::Ok();
  }
  if (found.node == options_.id && found.cluster == options_.cluster_id) return Status::Ok();
  // Ids follow from the token too, so another cluster's node of the same name has another id.
  const bool same_node = found.node == options_.id || found.node_name == options_.name;
  return {Code::kFailedPrecondition,
          options_.data_dir + " belongs to " +
              (same_node ? "another cluster" : "node '" + found.node_name + "'") +
              ", not to node '" + options_.name +
              "' of this cluster; check --name, "
              "--initial-cluster, --initial-cluster-token and --data-dir" +
              (found.node_name == options_.name
                   ? ". If it is the right directory and the cluster's members have changed since "
                     "it was made, add --initial-cluster-state existing"
                   : "")};
}

// Opening the database drops a write that was cut off, for good. So what makes a start refuse is
// looked for before, in memory: nothing is lost of what may have to be looked at. It means reading
// the WAL twice, which is rare: few crashes cut off a write.
Status App::CheckBeforeDropping(const store::EngineOptions& engine) {
  RAFTKV_ASSIGN_OR_RETURN(engine_, store::Engine::OpenReadOnly(engine));
  Status status = CheckIdentity();
  if (status.ok()) status = server::Recover(engine_.get(), HowToRecover()).status();
  engine_.reset();
  return status;
}

RecoveryOptions App::HowToRecover() const {
  RecoveryOptions options;
  options.data_dir = options_.data_dir;
  options.fence_path = options_.data_dir + "/" + wal::kFenceFile;
  options.cluster = options_.cluster_id;
  options.node = options_.id;
  options.stop = stop_;
  return options;
}

Status App::Recover() {
  const auto begin = RaftLoop::Clock::now();
  RAFTKV_ASSIGN_OR_RETURN(recovered_, server::Recover(engine_.get(), HowToRecover()));
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  RAFTKV_RETURN_IF_ERROR(
      BeginRun(engine_.get(), HowToRecover(),
               std::chrono::duration_cast<std::chrono::microseconds>(now).count(), &recovered_));
  const wal::RecoveredLog& log = recovered_.log;
  const LogPosition applied = recovered_.kv_store->applied().position;
  replay_from_ = applied.index;
  replay_to_ = std::max(applied.index, std::min(log.hard_state.commit, log.last));
  replay_start_ = RaftLoop::Clock::now();
  LogInfo(
      "recovered term={} log={}..{} log_bytes={} applied={} revision={} verify_seconds={:.3f} "
      "replay={}",
      log.hard_state.term.value(), log.first.value(), log.last.value(), log.bytes,
      applied.index.value(), recovered_.kv_store->revision(), SecondsSince(begin),
      replay_to_ - replay_from_);
  metrics_.SetReplay(replay_to_ - replay_from_, 0);
  return Status::Ok();
}

// --- Front ends -------------------------------------------------------------------------------

Status App::StartPeerServer() {
  RAFTKV_RETURN_IF_ERROR(StartSnapshotReceiver());
  PeerHandlers handlers;
  handlers.snapshots = snapshot_receiver_.get();
  handlers.on_batch = [this](NodeId from, peer::v1::FrameBatch&& batch) {
    raft_loop_->OnPeerBatch(from, std::move(batch));
  };
  // Uses a linearizable read. A member with an empty directory may join only while it is a learner,
  // and a node that lags behind may not know yet that it was promoted.
  handlers.members = [this](const PeerHandlers::MembersDone& done) {
    raft_loop_->ReadBarrier(
        [this, done](const Status& status) {
          if (!status.ok()) {
            done(status);
            return;
          }
          // It reads what members have published about themselves.
          readers_->Post([this, done] { done(KnownCluster()); });
        },
        kMembersTimeout);
  };
  handlers.token_uses = [this] { return logins_->tokens()->EncodeUses(Tokens::Clock::now()); };
  handlers.hash_kv = [this](uint64_t revision, const PeerHandlers::HashKvDone& done) {
    api_->maintenance().HashAt(
        static_cast<int64_t>(revision), [this, done](Status status, store::KvStore::Hash&& hash) {
          done(std::move(status), AnswerOf(hash, recovered_.kv_store->applied()));
        });
  };
  // Reads the record now, because the event loop, which answers, must not wait for the disk.
  StatusOr<std::unique_ptr<wal::FirstStart>> first =
      wal::FirstStart::OfStarted(options_.data_dir + "/" + wal::kFirstStartFile);
  if (first.ok()) {
    first_start_ = *std::move(first);
    handlers.first_start = [this](NodeId asker) { return first_start_->Answer(asker); };
  } else {
    // Without it a member that starts for the first time is told that it has run before.
    LogWarning("{}", first.status().message());
  }
  handlers.peer_urls = [this](NodeId member) -> std::vector<std::string> {
    // Before the raft loop runs, its status has no membership.
    const std::shared_ptr<const Membership> now = raft_loop_->status().membership;
    const Membership& members = now != nullptr ? *now : recovered_.log.membership;
    const auto info = members.info.find(member);
    return info == members.info.end() ? std::vector<std::string>() : info->second.peer_urls;
  };
  handlers.on_contact = [this](NodeId from, const std::string& url) {
    transport_->AddContact(from, url);
  };
  peer_service_ =
      std::make_unique<PeerService>(options_.cluster_id, options_.id, std::move(handlers));
  peer_connections_ = std::make_unique<ConnectionLimit>("peer", descriptors_.peers_end);
  return peer_service_->Listen(options_.listen_peer_urls, event_loop_.get(),
                               peer_connections_.get(), PeerTls());
}

Metrics::Sources App::MetricSources() const {
  return {engine_.get(),
          recovered_.kv_store.get(),
          apply_loop_.get(),
          log_writer_.get(),
          raft_loop_.get(),
          lease_loop_.get(),
          readers_.get(),
          upkeep_.get(),
          space_.get(),
          replica_check_.get(),
          snapshot_sender_.get(),
          snapshot_receiver_.get(),
          client_connections_.get(),
          peer_connections_.get(),
          logins_.get(),
          audit_.get(),
          api_->watch().stats(),
          &api_->calls(),
          client_certificates_.own.get(),
          peer_certificates_.own.get()};
}

Status App::StartServers() {
  // First: it closes the connections that come before a later step fails.
  event_loop_->Start();
  RAFTKV_RETURN_IF_ERROR(StartPeerServer());
  client_connections_ = std::make_unique<ConnectionLimit>("client", descriptors_.clients_end);
  RAFTKV_ASSIGN_OR_RETURN(http_api_,
                          HttpApi::Start(options_, client_certificates_.own.get(), api_.get(),
                                         [this] { return metrics_.Text(MetricSources()); }));
  RAFTKV_ASSIGN_OR_RETURN(
      client_api_,
      ClientApi::Start(options_, client_certificates_.own.get(), api_->methods(), event_loop_.get(),
                       client_connections_.get(),
                       [this](int socket, bool is_tls) { http_api_->Take(socket, is_tls); }));
  peer_service_->Start();
  serving_ = client_api_.get();
  return Status::Ok();
}

// --- Stop -------------------------------------------------------------------------------------

void App::HandLeadershipOn() {
  const RaftStatus raft = raft_loop_->status();
  if (raft.role != raft::Role::kLeader || raft.membership->voters.size() < 2) return;
  auto moved = std::make_shared<std::promise<Status>>();
  raft_loop_->TransferLeadership(NodeId(), [moved](Status status) { moved->set_value(status); });
  std::future<Status> future = moved->get_future();
  if (future.wait_for(kHandOverBound) != std::future_status::ready) {
    LogWarning("nobody has taken over leadership yet: the others will elect a leader");
    return;
  }
  LogInfo("handed leadership on: {}", future.get().ToString());
}

// Takes no new calls and waits for those under way. Some may wait themselves for what won't come,
// such as a quorum when all members stop at once: raft answers all that there are when it stops.
void App::FinishCalls(std::chrono::system_clock::time_point deadline) {
  std::promise<void> finished;
  std::thread answerer([this, deadline, done = finished.get_future()] {
    const auto late = done.wait_until(deadline + kLateCallsBound);
    if (late != std::future_status::timeout) return;
    if (lease_loop_) lease_loop_->Stop();
    if (raft_loop_) raft_loop_->Stop();
  });
  if (http_api_) http_api_->Stop(deadline);
  if (client_api_) {
    client_api_->Shutdown(std::max(deadline, std::chrono::system_clock::now() + kLateCallsBound));
  }
  finished.set_value();
  answerer.join();
}

Status App::Stop() {
  if (std::exchange(stopped_, true)) return Status::Ok();
  const auto deadline = std::chrono::system_clock::now() + kCallsBound;
  stopping_ = true;
  if (client_api_) client_api_->SetServing(false);
  // Before all that may have to wait for the disk: the others can go on then.
  if (raft_loop_ && client_api_) HandLeadershipOn();
  if (api_) api_->StopStreams();
  if (api_) api_->maintenance().StopHashing();
  if (logins_) logins_->Stop();
  periodic_.Stop();
  if (defragmenter_) defragmenter_->Stop();
  if (upkeep_) upkeep_->Stop();
  if (snapshot_receiver_) snapshot_receiver_->Stop();
  FinishCalls(deadline);
  if (token_use_sync_) token_use_sync_->Stop();
  // From here on nothing new comes in. The raft loop first: it feeds the others.
  serving_ = nullptr;
  if (snapshot_sender_) snapshot_sender_->Stop();
  if (lease_loop_) lease_loop_->Stop();
  if (raft_loop_) raft_loop_->Stop();
  if (log_writer_) log_writer_->Stop();
  if (apply_loop_) apply_loop_->Stop();
  if (readers_) readers_->Stop();
  if (background_) background_->Stop();
  if (transport_) transport_->Stop();
  if (peer_service_) peer_service_->Shutdown();
  if (api_) api_->Stop();
  if (event_loop_) event_loop_->Stop();
  // Flushed, so that the next start replays nothing.
  Status flushed = engine_ && recovered_.kv_store ? engine_->FlushAll() : Status::Ok();
  http_api_.reset();
  client_api_.reset();
  peer_service_.reset();
  snapshot_receiver_.reset();
  snapshot_sender_.reset();
  upkeep_.reset();
  replica_check_.reset();
  auto_compactor_.reset();
  session_limits_.reset();
  api_.reset();
  log_writer_.reset();
  lease_loop_.reset();
  raft_loop_.reset();
  readers_.reset();
  background_.reset();
  defragmenter_.reset();
  transport_.reset();
  event_loop_.reset();
  apply_loop_.reset();
  recovered_ = {};
  engine_.reset();
  lock_.reset();
  return flushed;
}

}  // namespace raftkv::server
