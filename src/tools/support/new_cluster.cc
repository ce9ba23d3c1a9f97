#include "tools/support/new_cluster.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <map>
#include <set>
#include <vector>

#include <CLI/CLI.hpp>

#include "common/identity.h"
#include "common/url.h"
#include "common/utf8.h"
#include "datadir/file_names.h"
#include "datadir/member_roles.h"
#include "datadir/new_directory.h"
#include "store/engine/directory_lock.h"
#include "store/files/engine_files.h"
#include "wal/first_start.h"

namespace raftkv::tools {
namespace {

namespace fs = std::filesystem;

// Parses a peer URL. As in raftkvd, an unspecified address such as 0.0.0.0 stands for loopback.
StatusOr<Url> ParsePeerUrl(const std::string& text) {
  RAFTKV_ASSIGN_OR_RETURN(Url url, ParseUrl(text));
  if (url.IsUnspecified()) url.host = url.host.find(':') == std::string::npos ? "127.0.0.1" : "::1";
  return url;
}

// --initial-cluster, by name. A member with several URLs is named once for each.
StatusOr<std::map<std::string, std::vector<std::string>>> ParseCluster(
    const NewClusterFlags& flags) {
  std::map<std::string, std::vector<std::string>> members;
  std::map<std::string, std::string> names_by_url;
  std::string text = flags.initial_cluster;
  if (text.empty()) {
    for (const std::string& url : SplitCommas(flags.initial_advertise_peer_urls)) {
      text += flags.name + "=" + url + ",";
    }
  }
  for (const std::string& part : SplitCommas(text)) {
    const size_t equals = part.find('=');
    if (equals == std::string::npos || equals == 0) {
      return InvalidArgument("--initial-cluster: '" + part + "' is not name=http://host:port");
    }
    RAFTKV_ASSIGN_OR_RETURN(const Url url, ParsePeerUrl(part.substr(equals + 1)));
    const std::string name = part.substr(0, equals);
    const std::string& owner = names_by_url.emplace(url.ToString(), name).first->second;
    if (owner != name) {
      return InvalidArgument("--initial-cluster gives '" + owner + "' and '" + name +
                             "' the same URL, " + url.ToString() + "; every member needs its own");
    }
    members[name].push_back(url.ToString());
  }
  if (!members.contains(flags.name)) {
    return InvalidArgument("--initial-cluster does not name this node ('" + flags.name +
                           "'); add it or set --name");
  }
  std::set<std::string> advertised;
  for (const std::string& part : SplitCommas(flags.initial_advertise_peer_urls)) {
    RAFTKV_ASSIGN_OR_RETURN(const Url url, ParsePeerUrl(part));
    advertised.insert(url.ToString());
  }
  const auto& own = members[flags.name];
  if (std::set<std::string>(own.begin(), own.end()) != advertised) {
    return InvalidArgument("--initial-cluster has other URLs for " + flags.name +
                           " than --initial-advertise-peer-urls; make them the same");
  }
  return members;
}

// A start refuses a directory with these, so a restore that was killed never passes for a first start.
constexpr char kRestoreScratch[] = "db.scratch";
constexpr char kRestoreTables[] = "db.restore";

bool HoldsNoData(const fs::directory_entry& entry) {
  const std::string name = entry.path().filename();
  return datadir::HoldsNoData(name) || name == kRestoreScratch || name == kRestoreTables;
}

Status CheckHoldsNoData(const std::string& data_dir) {
  std::error_code error;
  for (const auto& entry : fs::directory_iterator(data_dir, error)) {
    if (HoldsNoData(entry)) continue;
    return {Code::kAlreadyExists, data_dir + " is not empty (it holds '" +
                                      entry.path().filename().string() +
                                      "'): name an empty or a new directory"};
  }
  if (error) return {Code::kAlreadyExists, "can't use " + data_dir + ": " + error.message()};
  return Status::Ok();
}

// Root often restores for a service, which must be able to open the result. `existing` is the data
// directory, or else the nearest one above it that was there before.
Status GiveToOwnerOf(const fs::path& existing, const fs::path& data_dir) {
  struct stat owner = {};
  if (geteuid() != 0 || stat(existing.c_str(), &owner) != 0 || owner.st_uid == 0)
    return Status::Ok();
  // A directory that root makes in a person's home is not meant for that person.
  const bool is_person = owner.st_uid >= 1000 && owner.st_uid < 60000;
  if (existing != data_dir && (is_person || (owner.st_mode & S_IWOTH) != 0)) return Status::Ok();
  // That user could put a link in the database's place, so its files are reached by a descriptor.
  const int database =
      open((data_dir / "db").c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
  if (database < 0) return SystemError("open the new database");
  const auto give = [&](const fs::path& path) {
    return fchownat(database, path.c_str(), owner.st_uid, owner.st_gid, AT_SYMLINK_NOFOLLOW) == 0;
  };
  std::error_code error;
  bool is_given = give("../raftkv.lock");
  for (const auto& file : fs::directory_iterator(data_dir / "db", error))
    is_given = is_given && give(file.path().filename());
  is_given = is_given && give(".");
  for (fs::path made = data_dir; made != existing; made = made.parent_path())
    is_given = is_given && give(made);
  Status status =
      is_given ? Status::Ok() : SystemError("give the data to the owner of " + existing.string());
  close(database);
  return status;
}

}  // namespace

void AddNewClusterOptions(CLI::App* command, NewClusterFlags* flags) {
  command->add_option("--name", flags->name, "The new node's name")->capture_default_str();
  command->add_option("--initial-cluster", flags->initial_cluster,
                      "All members of the new cluster: name=peer-url,... (default: this node "
                      "alone)");
  command
      ->add_option("--initial-cluster-token", flags->initial_cluster_token,
                   "The new cluster's token, which must be the same for all its members")
      ->capture_default_str();
  command
      ->add_option("--initial-advertise-peer-urls", flags->initial_advertise_peer_urls,
                   "Where the other members reach this one")
      ->capture_default_str();
  command
      ->add_option(
          "--bump-revision", flags->bump_revision,
          "Raise the revision by exactly this amount (default: when the new cluster starts, it "
          "jumps to a revision derived from the clock, so that no revision is used twice)")
      ->check(CLI::NonNegativeNumber);
  command->add_flag_callback(
      "--no-bump-revision",
      [flags] {
        flags->bump_revision = 0;
        flags->mark_compacted = false;
      },
      "Keep the revision and the key history. Use this only if no client has seen anything newer "
      "than the restored data");
  command->add_flag("--drop-auth", flags->drop_auth,
                    "Leave out users and roles, and turn authentication off. Use this if root's "
                    "password is lost");
}

StatusOr<store::RestoreOptions> NewClusterOptions(const NewClusterFlags& flags,
                                                  const std::string& data_dir) {
  // As raftkvd, which would not start on what was made.
  for (const auto& [flag, text] :
       {std::pair("--name", &flags.name), std::pair("--initial-cluster", &flags.initial_cluster)}) {
    if (!IsUtf8(*text)) {
      return InvalidArgument(std::string(flag) + " must be valid UTF-8");
    }
  }
  RAFTKV_ASSIGN_OR_RETURN(const auto members, ParseCluster(flags));
  const std::string& token = flags.initial_cluster_token;
  std::vector<datadir::RestoredMember> restored;
  std::set<std::string> names;
  for (const auto& [name, urls] : members) {
    restored.push_back({DeriveNodeId(token, name), name, urls});
    names.insert(name);
  }
  std::ranges::sort(restored, {}, &datadir::RestoredMember::id);
  store::RestoreOptions options;
  options.engine.path = data_dir + "/db";
  options.identity.cluster = DeriveClusterId(token, names);
  options.identity.node = DeriveNodeId(token, flags.name);
  options.identity.node_name = flags.name;
  datadir::SetRestoredMembers(std::move(restored), &options);
  options.revision_bump = flags.bump_revision;
  options.mark_compacted = flags.mark_compacted;
  options.drop_auth = flags.drop_auth;
  return options;
}

Status CheckNewDirectory(const std::string& data_dir) {
  std::error_code error;
  if (!fs::exists(data_dir, error)) return Status::Ok();
  RAFTKV_RETURN_IF_ERROR(CheckHoldsNoData(data_dir));
  const auto holder = store::DirectoryLock::Holder(data_dir);
  if (!holder.ok() || !holder->has_value()) return Status::Ok();
  return Status(Code::kAlreadyExists,
                data_dir + " is in use: stop the node that waits there, or the other restore");
}

std::string RestoreScratchIn(const std::string& data_dir) {
  return data_dir + "/" + kRestoreScratch;
}

Status MakeNewDirectory(const std::string& data_dir, const std::function<Status()>& build) {
  RAFTKV_RETURN_IF_ERROR(CheckNewDirectory(data_dir));
  std::error_code error;
  const fs::path whole =
      (fs::weakly_canonical(fs::absolute(data_dir, error), error) / "").parent_path();
  fs::path existing = whole;
  while (existing.has_relative_path() && !fs::exists(existing, error))
    existing = existing.parent_path();
  const bool had_lock_file = fs::exists(whole / "raftkv.lock", error);
  RAFTKV_RETURN_IF_ERROR(datadir::MakePrivateDirectory(data_dir));
  RAFTKV_ASSIGN_OR_RETURN(const auto lock, store::DirectoryLock::Acquire(data_dir));
  RAFTKV_RETURN_IF_ERROR(CheckHoldsNoData(data_dir));
  const auto remove_scratch = [&] {
    for (const char* name :
         {datadir::kRestoringFolder, "db.bootstrap", kRestoreTables, kRestoreScratch})
      fs::remove_all(fs::path(data_dir) / name, error);
  };
  remove_scratch();
  Status status = datadir::MakePrivateDirectory(RestoreScratchIn(data_dir));
  if (status.ok()) status = build();
  // What could not be finished must not look like a node's directory, nor take up space.
  if (!status.ok()) fs::remove_all(data_dir + "/db", error);
  remove_scratch();
  if (!status.ok()) {
    if (!had_lock_file) fs::remove(data_dir + "/raftkv.lock", error);
    if (existing != whole) fs::remove(data_dir, error);
    return status;
  }
  if (const Status given = GiveToOwnerOf(existing, whole); !given.ok()) {
    std::fprintf(stderr, "warning: %s; run chown -R\n", given.message().c_str());
  }
  fs::remove(data_dir + "/" + wal::kFirstStartFile, error);
  RAFTKV_RETURN_IF_ERROR(store::SyncDirectory(data_dir));
  // The user may have made the directory a moment ago.
  return store::SyncDirectory(data_dir + "/..");
}

std::string WhereItGoesOn(int64_t revision, const store::RestoreOptions& options) {
  return std::string(options.revision_bump ? "goes on at revision " : "goes on above revision ") +
         std::to_string(store::RestoredRevision(revision, options));
}

std::string HowToStart(const NewClusterFlags& flags, const std::string& data_dir) {
  std::string out;
  if (flags.bump_revision.value_or(0) > 0) {
    out =
        "with --bump-revision, each restore of this data gives out the same revisions; leave it "
        "out "
        "if clients have seen an earlier one; ";
  }
  if (flags.drop_auth) {
    out +=
        "users and roles are left out: everybody can read and change everything until you add "
        "users and run 'raftkvctl auth enable'; ";
  }
  // The directory outranks the flags of a first start, so the config file needs no change.
  return out + "it is member " + flags.name + " at " + flags.initial_advertise_peer_urls +
         ". Start it with its usual config file or flags, which have its TLS and its backup, as "
         "in: "
         "raftkvd --config-file /etc/raftkv/raftkv.toml --data-dir=" +
         data_dir;
}

}  // namespace raftkv::tools
