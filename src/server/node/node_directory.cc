#include "server/node/node_directory.h"

#include <sys/stat.h>

#include <chrono>
#include <filesystem>
#include <string_view>
#include <vector>

#include "common/log.h"
#include "datadir/markers.h"
#include "server/peer/first_start_wait.h"
#include "server/peer/join.h"
#include "server/peer/srv_discovery.h"
#include "server/process/foreign_directory.h"
#include "server/process/marker_file.h"
#include "server/snapshot/backup.h"
#include "store/files/engine_files.h"
#include "wal/first_start.h"

namespace raftkv::server {
namespace {

namespace fs = std::filesystem;

// How long a node that joins asks the members of the cluster who it is.
constexpr auto kJoinTimeout = std::chrono::seconds(30);

Status MakeDirectory(const std::string& path) {
  // This syncs the new directory. If a power failure lost it, the node would forget its votes.
  if (const Status status = store::MakeDirectories(path); !status.ok()) {
    return {status.code(), status.message() + "; choose a --data-dir this user may write"};
  }
  // Other users must not read keys and values.
  chmod(path.c_str(), 0700);
  return Status::Ok();
}

store::EngineOptions MakeEngineOptions(const ServerOptions& options, int tables_max) {
  store::EngineOptions engine;
  engine.path = datadir::DatabasePath(options.data_dir);
  engine.block_cache_bytes = options.block_cache_bytes;
  engine.kv_memtable_bytes = options.memtable_bytes;
  engine.log_memtable_bytes = options.log_memtable_bytes;
  engine.wal_bytes_max = options.wal_bytes_max;
  engine.open_tables_max = tables_max;
  engine.reserve_bytes = options.free_space_reserve_bytes;
  return engine;
}

// Returns whether this program gives that name to checkpoints; RocksDB adds .tmp while it makes one.
bool IsCheckpoint(std::string_view name) {
  if (name.ends_with(".tmp")) name.remove_suffix(4);
  if (name == kOutgoingSnapshotFolder) return true;
  if (!name.starts_with(kBackupDirectoryPrefix)) return false;
  name.remove_prefix(kBackupDirectoryPrefix.size());
  return !name.empty() && name.find_first_not_of("0123456789") == std::string_view::npos;
}

// Removes the checkpoints of an earlier process, but no other folder and no file of an operator.
Status RemoveCheckpoints(const std::string& data_dir) {
  std::error_code ignored;
  for (const auto& entry : fs::directory_iterator(data_dir, ignored)) {
    if (entry.is_directory(ignored) && IsCheckpoint(entry.path().filename().native())) {
      RAFTKV_RETURN_IF_ERROR(store::RemoveTree(entry.path()));
    }
  }
  return Status::Ok();
}

// A new member of a new cluster knows who it is from its flags; one that joins asks the others.
// Those are `rejoin_at` if that is not empty, whatever the flags say.
Status BootstrapDirectory(const ServerOptions& options, const NodeCertificates& certificates,
                          const store::EngineOptions& engine, const std::vector<Url>& rejoin_at,
                          const std::stop_token& stop) {
  store::NodeIdentity identity;
  identity.cluster = options.cluster_id;
  identity.node = options.id;
  identity.node_name = options.name;
  Membership membership;
  if (options.join_existing || !rejoin_at.empty()) {
    std::vector<Url> others = rejoin_at;
    for (const MemberOptions& member : options.initial_cluster) {
      if (member.name == options.name || !rejoin_at.empty()) continue;
      for (const Url& url : member.peer_urls()) others.push_back(url);
    }
    LogInfo("joining a cluster: asking {} of its members who this node is", others.size());
    RAFTKV_ASSIGN_OR_RETURN(const JoinedCluster cluster,
                            AskToJoin(others, options.initial_advertise_peer_urls, kJoinTimeout,
                                      stop, certificates.peer.dialer));
    identity.cluster = cluster.cluster;
    identity.node = cluster.self;
    // No members: it never campaigns, and learns of the others from the leader's log or snapshot.
  } else {
    if (options.initial_cluster.size() > 1) {
      RAFTKV_RETURN_IF_ERROR(WaitForFirstStart(MakeFirstStartOptions(options, certificates), stop));
    }
    for (const MemberOptions& member : options.initial_cluster) {
      membership.voters.insert(member.id);
      for (const Url& url : member.peer_urls()) {
        membership.info[member.id].peer_urls.push_back(url.ToString());
      }
    }
  }
  RAFTKV_RETURN_IF_ERROR(
      store::Engine::Bootstrap(engine, identity, wal::LogStore::BootstrapRecords(membership)));
  LogInfo("bootstrapped dir={} cluster={:x} node={:x}", options.data_dir, identity.cluster.value(),
          identity.node.value());
  return Status::Ok();
}

Status CheckIdentity(const ServerOptions& options, const store::NodeIdentity& found) {
  // The cluster gave this node its id, and may have had other members when it was made.
  // And DNS is asked only at the first start.
  const bool has_given_id = options.join_existing || !options.discovery_srv.empty() ||
                            options.forces_new_cluster ||
                            fs::exists(options.data_dir + "/" + datadir::kGivenIdMarker);
  if (has_given_id && found.node_name == options.name) return Status::Ok();
  if (found.node == options.id && found.cluster == options.cluster_id) return Status::Ok();
  // Ids follow from the token too, so another cluster's node of the same name has another id.
  const bool same_node = found.node == options.id || found.node_name == options.name;
  return {Code::kFailedPrecondition,
          options.data_dir + " belongs to " +
              (same_node ? "another cluster" : "node '" + found.node_name + "'") +
              ", not to node '" + options.name +
              "' of this cluster; check --name, "
              "--initial-cluster, --initial-cluster-token and --data-dir" +
              (found.node_name == options.name
                   ? ". If it is the right directory and the cluster's members have changed since "
                     "it was made, add --initial-cluster-state existing"
                   : "")};
}

// Refuses the directory of a removed member, and one that has lost its database.
Status CheckMarkers(const std::string& data_dir) {
  const auto has = [&data_dir](const char* name) { return fs::exists(data_dir + "/" + name); };
  if (has(datadir::kRemovedMarker)) {
    return {Code::kFailedPrecondition,
            data_dir +
                " belongs to a member that was removed from its cluster and can't come back; to "
                "join again, remove the directory, run raftkvctl member add and start with "
                "--initial-cluster-state existing"};
  }
  // A node that lost its log must not come back empty, with the same vote.
  if (!fs::exists(datadir::DatabasePath(data_dir)) &&
      (has(datadir::kMemberMarker) || has(wal::kFenceFile))) {
    return {Code::kCorruption, data_dir +
                                   " belonged to a node, but its database (db) is gone. Starting "
                                   "empty under the same identity could lose acknowledged writes"};
  }
  return Status::Ok();
}

StatusOr<NodeDirectory> OpenOrRejoin(const ServerOptions& options,
                                     const NodeCertificates& certificates, int tables_max,
                                     const std::vector<Url>& rejoin_at,
                                     const std::stop_token& stop) {
  const std::string& path = options.data_dir;
  RAFTKV_RETURN_IF_ERROR(CheckNotForeign(options));
  RAFTKV_RETURN_IF_ERROR(MakeDirectory(path));
  NodeDirectory directory;
  RAFTKV_ASSIGN_OR_RETURN(directory.lock, store::DirectoryLock::Acquire(path));
  if (rejoin_at.empty()) RAFTKV_RETURN_IF_ERROR(CheckMarkers(path));
  const store::EngineOptions engine = MakeEngineOptions(options, tables_max);
  if (!fs::exists(engine.path)) {
    RAFTKV_RETURN_IF_ERROR(BootstrapDirectory(options, certificates, engine, rejoin_at, stop));
  }
  RAFTKV_RETURN_IF_ERROR(RemoveCheckpoints(path));
  const auto check_identity = [&options](const store::NodeIdentity& found) {
    return CheckIdentity(options, found);
  };
  RAFTKV_ASSIGN_OR_RETURN(directory.data, datadir::Open({path, datadir::Purpose::kStart, engine,
                                                         check_identity, stop}));
  RAFTKV_RETURN_IF_ERROR(WriteMarkerFile(path + "/" + datadir::kMemberMarker,
                                         directory.data.engine->identity().node_name + "\n"));
  return directory;
}

}  // namespace

FirstStartOptions MakeFirstStartOptions(const ServerOptions& options,
                                        const NodeCertificates& certificates) {
  FirstStartOptions first;
  first.record_path = options.data_dir + "/" + wal::kFirstStartFile;
  first.cluster = options.cluster_id;
  first.self = options.id;
  first.members = options.initial_cluster;
  first.listen_peer_urls = options.listen_peer_urls;
  first.tls = certificates.peer_tls;
  first.caller_rules = certificates.caller_rules;
  first.dialer = certificates.peer.dialer;
  return first;
}

Status DiscoverMembers(ServerOptions* options) {
  if (options->discovery_srv.empty() || !options->etcd_origin.empty()) return Status::Ok();
  if (fs::exists(datadir::DatabasePath(options->data_dir))) {
    options->initial_cluster.clear();  // the directory knows the members
    return Status::Ok();
  }
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<Url> urls, LookUpMembers(*options));
  LogInfo("found {} members in DNS domain={}", urls.size(), options->discovery_srv);
  return SetDiscoveredMembers(urls, options);
}

StatusOr<NodeDirectory> OpenNodeDirectory(const ServerOptions& options,
                                          const NodeCertificates& certificates, int tables_max,
                                          const std::stop_token& stop) {
  return OpenOrRejoin(options, certificates, tables_max, /*rejoin_at=*/{}, stop);
}

StatusOr<NodeDirectory> RejoinInDirectory(const ServerOptions& options,
                                          const NodeCertificates& certificates, int tables_max,
                                          const std::vector<Url>& others,
                                          const std::stop_token& stop) {
  return OpenOrRejoin(options, certificates, tables_max, others, stop);
}

Status RecordStart(const ServerOptions& options, datadir::Directory* data) {
  const auto begin = std::chrono::steady_clock::now();
  const auto now = std::chrono::duration_cast<std::chrono::microseconds>(
      std::chrono::system_clock::now().time_since_epoch());
  datadir::Recovered& recovered = data->recovered;
  RAFTKV_RETURN_IF_ERROR(
      datadir::BeginRun(data->engine.get(), {options.data_dir}, now.count(), &recovered));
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

void MarkRemoved(const ServerOptions& options, const std::string& reason) {
  const Status marked =
      WriteMarkerFile(options.data_dir + "/" + datadir::kRemovedMarker, reason + "\n");
  if (!marked.ok()) LogError("{}", marked.message());
}

}  // namespace raftkv::server
