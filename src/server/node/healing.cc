#include "server/node/healing.h"

#include <absl/strings/str_split.h>
#include <absl/time/clock.h>

#include <algorithm>
#include <filesystem>
#include <set>
#include <string>
#include <vector>

#include "common/log.h"
#include "common/stop.h"
#include "datadir/markers.h"
#include "datadir/recover_request.h"
#include "server/net/peer_metadata.h"
#include "server/peer/recovery_calls.h"
#include "server/peer/srv_discovery.h"
#include "server/process/marker_file.h"
#include "store/engine/iterator.h"
#include "store/files/engine_files.h"
#include "wal/first_start.h"

namespace raftkv::server {
namespace {

constexpr auto kHealPatience = std::chrono::seconds(30);

bool Mentions(const std::string& text, const char* part) {
  return text.find(part) != std::string::npos;
}

// Reads every record, which makes RocksDB check its checksum.
Status ReadAllRecords(store::Engine* engine, const std::stop_token& stop) {
  rocksdb::ReadOptions read;
  read.total_order_seek = true;
  read.fill_cache = false;
  const store::FamilyHandle kv = engine->kv();
  const auto it = store::OpenIterator(engine->db(), kv.get(), read);
  for (it->SeekToFirst(); it->Valid(); it->Next()) {
    if (stop.stop_requested()) return ErrStopRequested();
  }
  return store::FromRocksDb(it->status(), "reading all data");
}

// Looks for the damage that a start does not notice. Damage in the applied state may also end a node
// while it replays its log, at every start, so a run that ended early is a reason to look.
Status FindHiddenDamage(const std::string& data_dir, store::Engine* engine,
                        const std::stop_token& stop) {
  if (const auto noted = datadir::ReadMarker(data_dir, datadir::kDamagedMarker)) {
    return {Code::kCorruption, noted->substr(0, noted->find('\n'))};
  }
  if (datadir::ReadMarker(data_dir, datadir::kSoundMarker)) return Status::Ok();
  LogInfo("reading all data, to see whether this member needs healing");
  return ReadAllRecords(engine, stop);
}

// Returns the members' URLs as far as the database still tells them.
std::vector<std::string> UrlsInDatabase(const std::string& data_dir) {
  std::error_code error;
  if (!std::filesystem::is_directory(datadir::DatabasePath(data_dir), error)) return {};
  const auto directory = datadir::Open({data_dir, datadir::Purpose::kInspect});
  if (!directory.ok()) return {};
  store::Engine* const engine = directory->engine.get();
  const auto cluster = store::ReadClusterState(engine->db(), engine->kv());
  const StatusOr<Membership> members = cluster.ok() && cluster->configuration
                                           ? StatusOr<Membership>(*cluster->configuration)
                                           : wal::LogStore(engine).BaseMembership();
  std::vector<std::string> urls;
  if (!members.ok()) return urls;
  for (const auto& [id, info] : members->info) {
    if (members->Contains(id))
      urls.insert(urls.end(), info.peer_urls.begin(), info.peer_urls.end());
  }
  return urls;
}

// The flags may be out of date, so this also uses DNS, the marker file and the database.
std::vector<Url> FindOtherMembers(const ServerOptions& options) {
  std::vector<Url> urls;
  const auto add = [&](const Url& url) {
    const auto& own = options.initial_advertise_peer_urls;
    if (std::ranges::count(own, url) + std::ranges::count(urls, url) == 0) urls.push_back(url);
  };
  for (const MemberOptions& member : options.initial_cluster) {
    if (member.name != options.name) std::ranges::for_each(member.peer_urls(), add);
  }
  if (!options.discovery_srv.empty()) {
    if (const auto found = LookUpMembers(options); found.ok()) std::ranges::for_each(*found, add);
  }
  std::vector<std::string> texts = absl::StrSplit(
      datadir::ReadMarker(options.data_dir, datadir::kGivenIdMarker).value_or(""), '\n');
  std::ranges::move(UrlsInDatabase(options.data_dir), std::back_inserter(texts));
  for (const std::string& text : texts) {
    if (const StatusOr<Url> url = ParseUrl(text); url.ok()) add(*url);
  }
  return urls;
}

// Moves the member's own files into a new folder, which tools can read as a data directory. They stay
// below the data directory, because that may be a volume of its own.
Status SetAside(const std::string& data_dir) {
  static const std::set<std::string> kOfMember = {
      "db",         wal::kFenceFile,         wal::kFirstStartFile,
      "token-uses", datadir::kRemovedMarker, datadir::kDamagedMarker};
  std::vector<std::filesystem::path> paths;
  bool has_database = false;
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(data_dir, error)) {
    if (kOfMember.contains(entry.path().filename())) paths.push_back(entry.path());
    if (entry.path().filename() == "db") has_database = true;
  }
  if (!has_database) {
    for (const auto& path : paths) {
      RAFTKV_RETURN_IF_ERROR(datadir::RemoveMarker(data_dir, path.filename().c_str()));
    }
    return Status::Ok();
  }
  const std::string aside =
      data_dir + "/" + datadir::kSetAsidePrefix +
      absl::FormatTime("%E4Y%m%dT%H%M%E3SZ", absl::Now(), absl::UTCTimeZone());
  RAFTKV_RETURN_IF_ERROR(store::MakeDirectories(aside));
  // The database goes first. Without it, a start knows that the member has lost its data.
  std::ranges::partition(paths, [](const auto& path) { return path.filename() == "db"; });
  for (const auto& path : paths) {
    RAFTKV_RETURN_IF_ERROR(store::RenameNew(path, aside + "/" + path.filename().string()));
    RAFTKV_RETURN_IF_ERROR(store::SyncDirectory(data_dir));
  }
  LogWarning("the old data is now in {}; delete that when you no longer need it", aside);
  return Status::Ok();
}

// Returns the other members, once they have a new member in this one's place.
StatusOr<std::vector<Url>> MakeRoomForNewMember(const ServerOptions& options, const Dialer& dialer,
                                                const std::string& reason,
                                                const std::stop_token& stop) {
  const std::string& data_dir = options.data_dir;
  RAFTKV_ASSIGN_OR_RETURN(const auto lock, store::DirectoryLock::Acquire(data_dir));
  const PeerCalls calls{FindOtherMembers(options), options.initial_advertise_peer_urls, dialer,
                        stop};
  if (IsAwaitedAsNewMember(calls)) {
    LogInfo("the cluster has a new member in this one's place, and this node joins as that");
  } else if (options.heals) {
    LogWarning("healing this member: {}", reason);
    const std::string removal = datadir::ReadMarker(data_dir, datadir::kRemovedMarker).value_or("");
    RAFTKV_RETURN_IF_ERROR(
        AskToHeal(calls, Mentions(reason + removal, kLeftOutMessage), kHealPatience));
  } else {
    return stop.stop_requested() ? ErrStopRequested() : Status(Code::kNotFound, "");
  }
  std::string urls;
  for (const Url& url : calls.others) urls += url.ToString() + "\n";
  RAFTKV_RETURN_IF_ERROR(WriteMarkerFile(data_dir + "/" + datadir::kGivenIdMarker, urls));
  RAFTKV_RETURN_IF_ERROR(SetAside(data_dir));
  return calls.others;
}

Status WithRemedy(const ServerOptions& options, const Status& refusal, const Status& healing) {
  const std::string removal =
      datadir::ReadMarker(options.data_dir, datadir::kRemovedMarker).value_or("");
  std::string text = refusal.message();
  if (Mentions(removal, kLeftOutMessage)) {
    text = options.data_dir + " belongs to a member that was removed: " + kLeftOutMessage +
           "; start it with --heal to join the recovered cluster";
  }
  if (!healing.message().empty()) {
    text += ". It can't be healed, and its files are untouched: " + healing.message();
  }
  if (refusal.code() != Code::kCorruption) {
    // An emptied member that was healed before calls the others by the id in its flags.
    if (!options.heals && removal.empty() && !Mentions(text, "--heal")) {
      text += ". If it was healed before and has lost its data again, start it with --heal";
    }
    return {refusal.code(), text};
  }
  if (!options.heals) {
    text = "this member's data is damaged or gone: " + text +
           ". To get the data from the other members, start it with --heal, or run raftkvctl "
           "member heal " +
           options.name + " and start it as before";
  }
  return {refusal.code(),
          text +
              ". If no majority is left, run raftkvctl recover on an intact member, "
              "or restore a backup"};
}

}  // namespace

StatusOr<NodeDirectory> OpenOrHeal(const ServerOptions& options,
                                   const NodeCertificates& certificates, int tables_max,
                                   const std::stop_token& stop) {
  const std::string& data_dir = options.data_dir;
  Status refusal;
  bool would_start = false;
  {
    StatusOr<NodeDirectory> opened = OpenNodeDirectory(options, certificates, tables_max, stop);
    refusal = opened.status();
    would_start = opened.ok();
    if (would_start) {
      // Without --heal, damage that the member has noted only matters if an operator has acted.
      if (options.heals || datadir::ReadMarker(data_dir, datadir::kDamagedMarker)) {
        refusal = FindHiddenDamage(data_dir, opened->data.engine.get(), stop);
      }
      RAFTKV_RETURN_IF_ERROR(datadir::RemoveMarker(data_dir, datadir::kSoundMarker));
      if (refusal.ok()) return opened;
    }
  }
  const bool is_removed = refusal.code() == Code::kFailedPrecondition &&
                          Mentions(refusal.message(), " was removed from ");
  if (refusal.code() != Code::kCorruption && !is_removed) return refusal;

  const StatusOr<std::vector<Url>> others =
      MakeRoomForNewMember(options, certificates.peer.dialer, refusal.message(), stop);
  if (others.ok()) return RejoinInDirectory(options, certificates, tables_max, *others, stop);
  if (others.status().code() == Code::kCancelled) return others.status();
  const Status failure = WithRemedy(options, refusal, others.status());
  if (!would_start) return failure;
  // What is intact may be all that is left, and reads of the rest fail.
  LogError("going on with damaged data: {}", failure.message());
  return OpenNodeDirectory(options, certificates, tables_max, stop);
}

}  // namespace raftkv::server
