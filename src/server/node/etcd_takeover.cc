#include "server/node/etcd_takeover.h"

#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/coding.h"
#include "common/events/events.h"
#include "common/log.h"
#include "common/machine/memory_plan.h"
#include "common/random_id.h"
#include "common/stop.h"
#include "datadir/member_roles.h"
#include "datadir/new_directory.h"
#include "datadir/start_record.h"
#include "etcd/convert.h"
#include "etcd/file_stamps.h"
#include "etcd/origin.h"
#include "etcd/v2_store.h"
#include "server/node/node_directory.h"
#include "server/process/systemd.h"
#include "store/files/engine_files.h"
#include "store/records/command.h"
#include "wal/first_start.h"
#include "wal/log_store.h"

namespace raftkv::server {
namespace {

using etcd::pb::Origin;

// The database is built here, and gets its name once the members agree.
constexpr char kConvertingFolder[] = "converting";

bool Exists(const std::string& path) {
  std::error_code error;
  return std::filesystem::exists(path, error);
}

bool IsEtcdLearner(const Origin& origin, NodeId id) {
  const auto member = std::ranges::find(origin.members(), id.value(), &etcd::pb::Member::id);
  return member != origin.members().end() && member->is_learner();
}

// As etcd does at a restart, this ignores what the flags say about the cluster.
Status AdoptOrigin(const Origin& origin, MemberIdentity* identity) {
  identity->etcd_origin = origin.SerializeAsString();
  identity->cluster_id = ClusterId(origin.cluster());
  identity->id = NodeId(origin.member());
  identity->initial_cluster.clear();
  for (const etcd::pb::Member& member : origin.members()) {
    std::vector<Url> urls;
    for (const std::string& text : member.peer_urls()) {
      RAFTKV_ASSIGN_OR_RETURN(urls.emplace_back(), ParseListenUrl(text));
    }
    identity->initial_cluster.push_back({etcd::NameOfMember(origin, member.id()),
                                         NodeId(member.id()),
                                         urls.at(0),
                                         {urls.begin() + 1, urls.end()}});
  }
  return Status::Ok();
}

std::string MarkerIn(const std::string& etcd_path) {
  return etcd_path + "/" + etcd::kConvertedMarker;
}

StatusOr<std::string> ReadConvertedMarker(const std::string& etcd_path) {
  std::string bytes;
  if (!Exists(MarkerIn(etcd_path))) return bytes;
  RAFTKV_ASSIGN_OR_RETURN(const auto marker, etcd::InputFile::Open(MarkerIn(etcd_path)));
  RAFTKV_RETURN_IF_ERROR(marker->Read(0, marker->size(), &bytes));
  return bytes;
}

StatusOr<std::string> StampsOf(const std::string& etcd_path, const std::string& own_path) {
  return etcd::StampFiles(etcd_path + "/member/snap/db", own_path + "/" + etcd::kOriginFile);
}

// Notices that etcd has run again, or that a snapshot was restored beside the node's data.
Status CheckEtcdFilesAreOld(const std::string& etcd_path, const std::string& own_path,
                            const Origin& origin) {
  if (!Exists(etcd_path + "/member/snap/db")) return Status::Ok();
  RAFTKV_ASSIGN_OR_RETURN(const etcd::FilesMark mark, etcd::MarkOfFiles(etcd_path));
  RAFTKV_ASSIGN_OR_RETURN(const std::string stamps, StampsOf(etcd_path, own_path));
  RAFTKV_ASSIGN_OR_RETURN(std::string stamps_before, ReadConvertedMarker(etcd_path));
  stamps_before.erase(0, mark.digest.size());
  const std::string choice =
      "To go on with etcd's data, move " + own_path + " and " + MarkerIn(etcd_path) +
      " away on every member. To go on with raftkv's, move " + etcd_path + "/member away";
  if (mark.digest != origin.files_digest() || etcd::WasReplacedAlone(stamps_before, stamps)) {
    return {Code::kFailedPrecondition,
            "etcd's files have changed since raftkv converted them: etcd has run, or a snapshot "
            "was restored. " +
                choice};
  }
  if (mark.modified_s != origin.files_time()) {
    LogWarning(
        "etcd's files were copied or restored since raftkv converted them, and are not used. {}",
        choice);
  }
  if (stamps == stamps_before) return Status::Ok();
  // The directory was copied, or an older version converted it.
  const Status stored = store::ReplaceFile(MarkerIn(etcd_path), mark.digest + stamps);
  if (!stored.ok()) LogWarning("{}", stored.message());
  return Status::Ok();
}

// Carries out the first start on etcd's directory. Each step can be repeated after a kill.
class Takeover {
 public:
  Takeover(const ServerOptions& options, MemberIdentity* identity, std::string own_path,
           const std::stop_token& stop)
      : options_(options),
        identity_(identity),
        etcd_path_(identity->data_dir),
        own_path_(std::move(own_path)),
        converting_(own_path_ + "/" + kConvertingFolder),
        stop_(stop),
        progress_(
            [](const std::string& line) {
              LogInfo("converting etcd's data: {}", line);
              NotifySystemd("EXTEND_TIMEOUT_USEC=60000000");
            },
            [this] { return stop_.stop_requested() ? ErrStopRequested() : Status::Ok(); }) {
    engine_.path = datadir::DatabasePath(converting_);
    engine_.block_cache_bytes = 8 << 20;
    engine_.merges_tables = false;
  }

  Status Run(const NodeCertificates& certificates) {
    LogInfo("converting etcd's data in {}; its files are only read", etcd_path_);
    RAFTKV_ASSIGN_OR_RETURN(const etcd::DataDirectory directory,
                            etcd::OpenDataDirectory(etcd_path_, options_.etcd_wal_dir, &progress_));
    RAFTKV_RETURN_IF_ERROR(Describe(directory));
    RAFTKV_RETURN_IF_ERROR(CheckNotConvertedBefore());
    RAFTKV_RETURN_IF_ERROR(CheckRoomForKeys(directory.database->facts()));
    RAFTKV_ASSIGN_OR_RETURN(const size_t v2_keys,
                            etcd::CountV2Keys(etcd_path_ + "/member/snap", directory.log));
    if (v2_keys > 0) {
      LogWarning(
          "etcd's v2 store has about {} key{}, which raftkv leaves behind: it serves only the v3 "
          "API. To keep that data, go back to etcd and copy it to the v3 API first",
          v2_keys, v2_keys == 1 ? "" : "s");
    }
    const bool was_there = Exists(own_path_);
    RAFTKV_RETURN_IF_ERROR(datadir::MakePrivateDirectory(own_path_));
    RAFTKV_ASSIGN_OR_RETURN(const auto lock, store::DirectoryLock::Acquire(own_path_));
    Status status = ConvertAndAgree(directory, certificates);
    // Once the origin is written, other members may have heard of this directory. And a folder that
    // was there before may hold an operator's files.
    const Status removed =
        store::RemoveTree(was_there || Exists(OriginPath()) ? converting_ : own_path_);
    return status.ok() ? removed : status;
  }

 private:
  std::string OriginPath() const { return own_path_ + "/" + etcd::kOriginFile; }
  std::string MarkerPath() const { return MarkerIn(etcd_path_); }

  Status Describe(const etcd::DataDirectory& directory) {
    const etcd::Log& log = directory.log;
    RAFTKV_RETURN_IF_ERROR(etcd::MembershipOf(directory.members).status());
    if (!directory.members.present.contains(log.member)) {
      return {
          Code::kFailedPrecondition,
          etcd_path_ +
              " belongs to a member that was removed from etcd's cluster, or had not caught up "
              "with it yet; to join the cluster, empty the directory and run raftkvctl member add"};
    }
    if (log.has_torn_end) LogWarning("a crash cut off the last write to etcd's log");
    RAFTKV_ASSIGN_OR_RETURN(const etcd::FilesMark mark, etcd::MarkOfFiles(etcd_path_));
    origin_.set_cluster(log.cluster.value());
    origin_.set_member(log.member.value());
    for (const auto& [id, member] : directory.members.present) *origin_.add_members() = member;
    origin_.set_last_term(log.last.term.value());
    origin_.set_last_index(
        std::max(log.last.index, directory.database->facts().applied_index).value());
    origin_.set_term(std::max(log.term, log.last.term).value());
    origin_.set_stored_revision(directory.database->facts().revision);
    origin_.set_files_digest(mark.digest);
    origin_.set_files_time(mark.modified_s);
    return Status::Ok();
  }

  Status ConvertAndAgree(const etcd::DataDirectory& directory,
                         const NodeCertificates& certificates) {
    RAFTKV_RETURN_IF_ERROR(store::RemoveTree(converting_));
    // Nobody waits for a learner, so it can't take part in the decision.
    const bool votes = !IsEtcdLearner(origin_, directory.log.member);
    if (votes) {
      RAFTKV_RETURN_IF_ERROR(store::MakeDirectories(converting_));
      RAFTKV_ASSIGN_OR_RETURN(const Origin converted,
                              etcd::Convert(directory, options_.name, engine_, &progress_));
      origin_.MergeFrom(converted);
      LogEvent(EventKind::kStorage, LogLevel::kInfo,
               "converted etcd's data revision={} replayed_entries={}", converted.revision(),
               directory.Tail().size());
    }
    RAFTKV_RETURN_IF_ERROR(StoreOrigin());
    identity_->data_dir = own_path_;
    RAFTKV_RETURN_IF_ERROR(AdoptOrigin(origin_, identity_));
    if (!votes) return BeginEmpty();
    RAFTKV_ASSIGN_OR_RETURN(const Origin chosen, Agree(certificates));
    if (chosen.state_digest() != origin_.state_digest()) {
      LogWarning(
          "etcd's newest log is that of member {} (revision {}), whose state differs; this one "
          "fetches the data from there",
          etcd::NameOfMember(chosen, chosen.member()), chosen.revision());
      return BeginEmpty();
    }
    RAFTKV_RETURN_IF_ERROR(etcd::AdoptSecrets(engine_, chosen));
    // etcdutl may have restored this directory for a cluster that holds an upgrade.
    RAFTKV_RETURN_IF_ERROR(datadir::WriteRestoredLevel(engine_, store::kOldestFeatureLevel));
    RAFTKV_RETURN_IF_ERROR(MarkConverted());
    return store::RenameNew(engine_.path, datadir::DatabasePath(own_path_));
  }

  // Other members may have decided by what an earlier try told them. So this one tells them the same,
  // or else appears as another directory, which they refuse if they have started.
  Status StoreOrigin() {
    RAFTKV_ASSIGN_OR_RETURN(std::optional<Origin> earlier, etcd::ReadOrigin(OriginPath()));
    if (earlier) {
      origin_.set_token_key(earlier->token_key());
      earlier->set_files_digest(origin_.files_digest());
      earlier->set_files_time(origin_.files_time());
    }
    if (!earlier || earlier->SerializeAsString() != origin_.SerializeAsString()) {
      std::error_code error;
      std::filesystem::remove(own_path_ + "/" + wal::kFirstStartFile, error);
      if (error) return {Code::kIoError, "can't write to " + own_path_ + ": " + error.message()};
      RAFTKV_RETURN_IF_ERROR(store::SyncDirectory(own_path_));
      origin_.clear_token_key();
      for (int i = 0; i < 4; ++i) AppendBigEndian64(origin_.mutable_token_key(), RandomId());
    }
    return etcd::WriteOrigin(OriginPath(), origin_);
  }

  StatusOr<Origin> Agree(const NodeCertificates& certificates) const {
    FirstStartOptions first = MakeFirstStartOptions(options_, *identity_, certificates);
    std::erase_if(first.members, [this](const MemberOptions& member) {
      return IsEtcdLearner(origin_, member.id);
    });
    Origin chosen = origin_;
    if (first.members.size() == 1 || options_.forces_new_cluster) return chosen;
    first.etcd_origin = identity_->etcd_origin;
    first.take_origins = [&](const std::map<NodeId, std::string>& others) -> Status {
      std::vector<Origin> origins{origin_};
      for (const auto& [id, other] : others) {
        if (!origins.emplace_back().ParseFromString(other)) {
          return {Code::kCorruption, "another member's origin can't be parsed"};
        }
      }
      RAFTKV_ASSIGN_OR_RETURN(chosen, etcd::ChooseOrigin(origins));
      return Status::Ok();
    };
    RAFTKV_RETURN_IF_ERROR(WaitForFirstStart(first, stop_));
    return chosen;
  }

  Status MarkConverted() const {
    RAFTKV_ASSIGN_OR_RETURN(const std::string stamps, StampsOf(etcd_path_, own_path_));
    return store::ReplaceFile(MarkerPath(), origin_.files_digest() + stamps);
  }

  // Converting too many long keys would exceed the memory limit, and kill the node at each start.
  Status CheckRoomForKeys(const etcd::Database::Facts& facts) const {
    const uint64_t needed = LimitForLongKeys(facts.long_key_weight);
    if (needed <= options_.FirstMemoryPlan().limit_bytes) return Status::Ok();
    return {Code::kFailedPrecondition,
            "etcd's data has so many versions of keys of 8 KiB or more that it needs a memory "
            "limit of at least " +
                std::to_string((needed >> 20) + 1) +
                " MiB. Give the member more memory, or go back to etcd, and delete and compact "
                "such keys there"};
  }

  // A member that has run must not begin anew: it would forget its writes and its votes.
  Status CheckNotConvertedBefore() const {
    if (!Exists(MarkerPath()) || Exists(OriginPath())) return Status::Ok();
    RAFTKV_ASSIGN_OR_RETURN(const std::string marker, ReadConvertedMarker(etcd_path_));
    // A marker that was cut short is no proof that these are other files.
    if (!origin_.files_digest().starts_with(marker.substr(0, origin_.files_digest().size())))
      return Status::Ok();
    return {
        Code::kFailedPrecondition,
        "raftkv has run on " + etcd_path_ + ", but its data (" + own_path_ +
            ") is gone, and etcd's is older. To replace this member, empty the whole directory, "
            "and start with --heal. To take all members back to etcd's data, delete " +
            MarkerPath()};
  }

  Status BeginEmpty() const {
    RAFTKV_RETURN_IF_ERROR(MarkConverted());
    store::EngineOptions engine;
    engine.path = datadir::DatabasePath(own_path_);
    const store::NodeIdentity identity{
        .cluster = identity_->cluster_id, .node = identity_->id, .node_name = options_.name};
    return store::Engine::Bootstrap(engine, identity, wal::LogStore::BootstrapRecords({}));
  }

  const ServerOptions& options_;
  MemberIdentity* const identity_;
  const std::string etcd_path_;
  const std::string own_path_;
  const std::string converting_;
  const std::stop_token stop_;
  etcd::Progress progress_;
  store::EngineOptions engine_;
  Origin origin_;
};

// The folder may also have been moved out of etcd's directory, or be named directly.
std::string OwnFolder(const std::string& given) {
  return Exists(given + "/" + etcd::kOriginFile) ? given : given + "/" + etcd::kConvertedFolder;
}

}  // namespace

Status ConvertEtcdData(const ServerOptions& options, MemberIdentity* identity,
                       const NodeCertificates& certificates, const std::stop_token& stop) {
  return Takeover(options, identity, OwnFolder(identity->data_dir), stop).Run(certificates);
}

StatusOr<bool> LookForEtcdData(MemberIdentity* identity) {
  const std::string given = identity->data_dir;
  if (Exists(datadir::DatabasePath(given)) && etcd::HasEtcdFiles(given)) {
    return Status{Code::kFailedPrecondition, "etcd's files (" + given +
                                                 "/member) were put beside raftkv's data. To go on "
                                                 "with etcd's data, move everything else out of " +
                                                 given +
                                                 " on every member. To go on with raftkv's, move " +
                                                 given + "/member away"};
  }
  if (Exists(datadir::DatabasePath(given)) && !Exists(given + "/" + etcd::kOriginFile))
    return false;
  const std::string own = OwnFolder(given);
  const bool has_run = Exists(datadir::DatabasePath(own)) || datadir::HasHeldMember(own);
  if (!has_run && etcd::HasEtcdFiles(given)) return true;
  RAFTKV_ASSIGN_OR_RETURN(const std::optional<Origin> origin,
                          etcd::ReadOrigin(own + "/" + etcd::kOriginFile));
  if (!origin) return false;
  if (!has_run) {
    return Status{Code::kFailedPrecondition,
                  "the conversion of etcd's data into " + own +
                      " was not finished, and etcd's files are gone; put them back"};
  }
  RAFTKV_RETURN_IF_ERROR(CheckEtcdFilesAreOld(given, own, *origin));
  RAFTKV_RETURN_IF_ERROR(store::RemoveTree(own + "/" + kConvertingFolder));  // after a kill
  identity->data_dir = own;
  RAFTKV_RETURN_IF_ERROR(AdoptOrigin(*origin, identity));
  return false;
}

}  // namespace raftkv::server
