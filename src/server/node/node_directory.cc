#include "server/node/node_directory.h"

#include <chrono>
#include <set>
#include <vector>

#include "common/identity.h"
#include "common/log.h"
#include "common/stop.h"
#include "datadir/new_directory.h"
#include "server/node/backup_disk.h"
#include "server/node/etcd_takeover.h"
#include "server/node/memory_keeper.h"
#include "server/node/wait_report.h"
#include "server/peer/first_start_wait.h"
#include "server/peer/recovery_calls.h"
#include "server/peer/srv_discovery.h"
#include "server/process/foreign_directory.h"
#include "server/snapshot/backup.h"
#include "store/engine/state_size.h"
#include "wal/first_start.h"

namespace raftkv::server {
namespace {

store::EngineOptions MakeEngineOptions(const ServerOptions& options, const MemoryBudget& memory,
                                       int tables_max) {
  store::EngineOptions engine;
  engine.block_cache_bytes = options.block_cache_bytes;
  engine.kv_memtable_bytes = options.memtable_bytes;
  engine.log_memtable_bytes = options.log_memtable_bytes;
  engine.scan_buffers_bytes = memory.ForBuffer(store::kScanBuffersBytes);
  engine.wal_bytes_max = options.wal_bytes_max;
  engine.open_tables_max = tables_max;
  engine.reserve_bytes = options.free_space_reserve_bytes;
  engine.has_merge_planner = true;
  engine.has_log_writer = true;
  return engine;
}

start::Urls UrlTexts(const std::vector<Url>& urls) {
  start::Urls texts;
  for (const Url& url : urls) texts.push_back(url.ToString());
  return texts;
}

start::Flags StartFlags(const ServerOptions& options, const MemberIdentity& identity) {
  start::Flags flags{options.name, identity.data_dir, UrlTexts(options.initial_advertise_peer_urls),
                     identity.cluster_id, identity.id};
  for (const MemberOptions& member : identity.initial_cluster) {
    flags.members.push_back({member.id, member.name, UrlTexts(member.peer_urls())});
  }
  if (options.join_existing) flags.state = start::InitialState::kExisting;
  if (options.may_found_cluster) flags.state = start::InitialState::kAuto;
  flags.heals = options.heals;
  flags.backup_place = options.backup.to.place;
  flags.forces_new_cluster = options.forces_new_cluster;
  flags.restore = {options.restores_if_empty, options.restore_history, options.restore_to,
                   static_cast<int64_t>(options.backup.lag_ms)};
  return flags;
}

class MachineHost final : public start::StartHost {
 public:
  MachineHost(const ServerOptions& options, MemberIdentity* identity,
              const NodeCertificates& certificates, backup::Place* backup_place,
              std::stop_token stop)
      : options_(options),
        identity_(identity),
        certificates_(certificates),
        backup_place_(backup_place),
        stop_(std::move(stop)) {}

  StatusOr<std::optional<start::Flags>> ClaimDirectory() override {
    if (identity_->etcd_origin.empty()) {
      RAFTKV_ASSIGN_OR_RETURN(const bool is_of_etcd, LookForEtcdData(identity_));
      if (is_of_etcd) return std::optional<start::Flags>();
    }
    RAFTKV_RETURN_IF_ERROR(DiscoverMembers());
    RAFTKV_RETURN_IF_ERROR(CheckNotForeign(identity_->data_dir, options_));
    RAFTKV_RETURN_IF_ERROR(datadir::MakePrivateDirectory(identity_->data_dir));
    if (lock_ == nullptr) {
      RAFTKV_ASSIGN_OR_RETURN(lock_, store::DirectoryLock::Acquire(identity_->data_dir));
    }
    // Without the database, a checkpoint may be all that is left of it.
    if (HasDatabase()) RAFTKV_RETURN_IF_ERROR(RemoveCheckpoints(identity_->data_dir));
    return std::optional(StartFlags(options_, *identity_));
  }

  Status ConvertEtcdData() override {
    return server::ConvertEtcdData(options_, identity_, certificates_, stop_);
  }

  start::Flags AssumeMembers(const std::vector<start::ClusterMember>& members) override {
    const std::string& token = options_.initial_cluster_token;
    std::set<std::string> names;
    identity_->initial_cluster.clear();
    for (const start::ClusterMember& member : members) {
      std::vector<Url> urls;
      for (const std::string& text : member.peer_urls) {
        if (const StatusOr<Url> url = ParseListenUrl(text); url.ok()) urls.push_back(*url);
      }
      if (urls.empty()) continue;
      names.insert(member.name);
      identity_->initial_cluster.push_back({member.name,
                                            DeriveNodeId(token, member.name),
                                            urls.front(),
                                            {urls.begin() + 1, urls.end()}});
    }
    identity_->id = DeriveNodeId(token, options_.name);
    identity_->cluster_id = DeriveClusterId(token, names);
    return StartFlags(options_, *identity_);
  }

  Status Listen(const wal::FirstStart* record, start::Desk* desk) override {
    founders_.reset();
    if (desk == nullptr) return Status::Ok();
    FirstStartOptions first = MakeFirstStartOptions(options_, *identity_, certificates_);
    first.desk = desk;
    return founders_.emplace(first, record).Start(first);
  }

  start::Urls DiscoverPeers() override {
    if (options_.discovery_srv.empty()) return {};
    const StatusOr<std::vector<Url>> found = LookUpMembers(options_);
    return found.ok() ? UrlTexts(*found) : start::Urls();
  }

  StatusOr<backup::Place*> ReachBackup() override {
    RAFTKV_RETURN_IF_ERROR(CheckBackupDisk(options_.backup.to.place));
    return backup_place_;
  }

  void OnDecision(const start::Decision& decision) override { report_.OnDecision(decision); }
  void OnBackupRead(uint64_t bytes) override { report_.OnBackupRead(bytes); }

  std::unique_ptr<store::DirectoryLock> TakeLock() { return std::move(lock_); }

 private:
  bool HasDatabase() const {
    return datadir::PathExists(datadir::DatabasePath(identity_->data_dir));
  }

  // Carries out --discovery-srv.
  Status DiscoverMembers() {
    if (options_.discovery_srv.empty() || !identity_->etcd_origin.empty()) return Status::Ok();
    if (HasDatabase()) {
      identity_->initial_cluster.clear();  // the directory knows the members
      return Status::Ok();
    }
    RAFTKV_ASSIGN_OR_RETURN(const std::vector<Url> urls, LookUpMembers(options_));
    LogInfo("found {} members in DNS domain={}", urls.size(), options_.discovery_srv);
    return SetDiscoveredMembers(options_, urls, identity_);
  }

  const ServerOptions& options_;
  MemberIdentity* const identity_;
  const NodeCertificates& certificates_;
  backup::Place* const backup_place_;
  const std::stop_token stop_;
  std::unique_ptr<store::DirectoryLock> lock_;
  std::optional<FounderService> founders_;
  WaitReport report_{options_, certificates_.client.own.get()};
};

}  // namespace

FirstStartOptions MakeFirstStartOptions(const ServerOptions& options,
                                        const MemberIdentity& identity,
                                        const NodeCertificates& certificates) {
  FirstStartOptions first;
  first.record_path = identity.data_dir + "/" + wal::kFirstStartFile;
  first.cluster = identity.cluster_id;
  first.self = identity.id;
  first.members = identity.initial_cluster;
  first.listen_peer_urls = options.listen_peer_urls;
  first.tls = certificates.peer_tls;
  first.caller_rules = certificates.caller_rules;
  first.dialer = certificates.peer.dialer;
  return first;
}

StatusOr<NodeDirectory> OpenNodeDirectory(const ServerOptions& options, const MemoryBudget& memory,
                                          const NodeCertificates& certificates, int tables_max,
                                          backup::Place* backup_place,
                                          const std::stop_token& stop) {
  // The host corrects this guess from DNS or etcd's data, before the starter makes any call.
  MemberIdentity identity{.cluster_id = options.derived_cluster_id,
                          .id = options.derived_id,
                          .data_dir = options.given_data_dir,
                          .initial_cluster = options.given_members};
  MachineHost host(options, &identity, certificates, backup_place, stop);
  RecoveryCalls calls(identity, certificates.peer.dialer, certificates.client.dialer,
                      options.backup.to, stop);
  start::Starter starter(&host, &calls, MakeEngineOptions(options, memory, tables_max), stop);
  const std::stop_callback cancel(stop, [backup_place] {
    if (backup_place != nullptr) backup_place->Cancel();
  });
  do {
    RAFTKV_ASSIGN_OR_RETURN(std::unique_ptr<start::Started> started, starter.Step());
    if (started == nullptr) continue;
    RAFTKV_RETURN_IF_ERROR(CheckRoomForKeys(
        store::MeasureState(started->data.engine.get()).long_key_weight, memory.limit_bytes()));
    identity.id = started->standing.member;
    identity.cluster_id = started->standing.history.cluster;
    identity.history->Set(started->standing.history);
    return NodeDirectory{host.TakeLock(), std::move(started), identity};
  } while (!WaitForStop(stop, std::chrono::milliseconds(start::Starter::kPauseMs)));
  return ErrStopRequested();
}

Status RecordStart(const std::string& data_dir, datadir::Directory* data) {
  const auto begin = std::chrono::steady_clock::now();
  const auto now = std::chrono::duration_cast<std::chrono::microseconds>(
      std::chrono::system_clock::now().time_since_epoch());
  datadir::Recovered& recovered = data->recovered;
  RAFTKV_RETURN_IF_ERROR(
      datadir::BeginRun(data->engine.get(), {data_dir}, now.count(), &recovered));
  const std::chrono::duration<double> took = std::chrono::steady_clock::now() - begin;
  const wal::RecoveredLog& log = recovered.log;
  const Index applied = recovered.kv_store->applied().position.index;
  LogInfo(
      "recovered term={} log={}..{} log_bytes={} applied={} revision={} verify_seconds={:.3f} "
      "replay={}",
      log.hard_state.term.value(), log.first.value(), log.last.value(), log.bytes, applied.value(),
      recovered.kv_store->revision(), data->recovery_seconds + took.count(),
      recovered.ReplayTo() - applied);
  return Status::Ok();
}

}  // namespace raftkv::server
