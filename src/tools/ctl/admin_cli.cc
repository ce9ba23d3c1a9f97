// Defines the operator's subcommands: member, alarm, defrag, hashkv and snapshot.
#include <chrono>
#include <utility>

#include <CLI/CLI.hpp>

#include "tools/ctl/backup/backup_cli.h"
#include "tools/ctl/backup/snapshot_commands.h"
#include "tools/ctl/maintenance_commands.h"
#include "tools/ctl/members/consent.h"
#include "tools/ctl/members/member_choice.h"
#include "tools/ctl/members/member_commands.h"
#include "tools/ctl/members/member_heal.h"
#include "tools/ctl/members/member_set.h"
#include "tools/ctl/sites/site_calls.h"
#include "tools/ctl/subcommands.h"

namespace raftkv::tools::ctl {
namespace {

struct AdminCli : Subcommands {
  explicit AdminCli(CLI::App* app) {
    AddMembers(app);
    AddMaintenance(app);
    AddSnapshot(app);
    bad_days.AddTo(app, this);
  }

  bool has_password() const override { return bad_days.has_secret(); }

  // The arguments of the subcommands.
  std::string member;
  NewMember added;
  bool is_confirmed = false;
  std::chrono::milliseconds timeout = std::chrono::minutes(10);
  bool cluster = false;
  int64_t revision = 0;
  std::string path;
  std::string format = "raftkv";
  bool allows_stale = false;
  std::string unused;
  RestoreFlags restore;
  BackupCli bad_days;

  // Returns a runner that first finds the id of `member`.
  Runner OnMember(const char* command, const std::function<int(const Context&, uint64_t)>& run) {
    return [=, this](const Context& c) {
      return WithMember(c.client, c.output, command, member, std::bind_front(run, c));
    };
  }

  void AddMembers(CLI::App* app);
  void AddMaintenance(CLI::App* app);
  void AddSnapshot(CLI::App* app);
};

void AdminCli::AddMembers(CLI::App* app) {
  CLI::App* group =
      AddGroup(app, "member", {.topic = HelpTopic::kMembers, .order = -1},
               "List, add, remove and repair the members of the cluster", "raftkvctl member list");
  Add(group, "list", {.only_reads = true}, "List the members", "raftkvctl member list -w table",
      [](const Context& c) { return RunMemberList(c.client, c.output); });
  CLI::App* add = Add(
      group, "add",
      "Add a member, and say how to start it. It counts for the quorum only once it has started "
      "and caught up",
      "raftkvctl member add n4 --peer-urls http://10.0.0.4:2380",
      [this](const Context& c) { return RunMemberAdd(c.client, c.output, added); });
  CLI::App* remove =
      Add(group, "remove", "Remove a member permanently", "raftkvctl member remove n2",
          OnMember("member remove", [this](const Context& c, uint64_t id) {
            return RunMemberRemove(c.client, c.output, id, is_confirmed);
          }));
  CLI::App* promote = Add(group, "promote", "Promote a learner to a voter; it must have caught up",
                          "raftkvctl member promote n2",
                          OnMember("member promote", [this](const Context& c, uint64_t id) {
                            return RunMemberPromote(c.client, c.output, id, is_confirmed);
                          }));
  CLI::App* update =
      Add(group, "update", "Change a member's peer URLs",
          "raftkvctl member update n2 --peer-urls http://10.0.0.7:2380",
          OnMember("member update", [this](const Context& c, uint64_t id) {
            return RunMemberUpdate(c.client, c.output, id, added.peer_urls, is_confirmed);
          }));
  CLI::App* replace = Add(
      group, "replace",
      "Replace a member: add the new one, say how to start it, wait until it has caught up, "
      "promote it, and remove the old one. If interrupted, run it again",
      "raftkvctl member replace n2 n4 --peer-urls http://10.0.0.4:2380", [this](const Context& c) {
        const auto replace_id = [&](uint64_t id) {
          return RunMemberReplace(c.client, c.output, id, added, timeout, is_confirmed);
        };
        return WithMember(c.client, c.output, "member replace", member, replace_id,
                          added.peer_urls);
      });
  AddMemberSetCommand(group, this);
  CLI::App* heal = Add(group, "heal",
                       "Repair a member whose data is damaged or gone: it gets a fresh "
                       "copy from the others, and keeps its address",
                       "raftkvctl member heal n2", [this](const Context& c) {
                         return RunMemberHeal(c.client, c.output, member, is_confirmed);
                       });
  for (CLI::App* command : {remove, promote, update, replace, heal}) {
    command->add_option("member", member, kMemberArgumentHelp)->required();
    command->add_flag("-y,--yes", is_confirmed, kYesHelp);
  }
  for (CLI::App* command : {add, replace}) {
    command->add_option("name", added.name, "The new member's name")->required();
  }
  const auto read_urls = [this](const std::string& text) {
    StatusOr<std::vector<std::string>> urls = ParsePeerUrls(text);
    if (!urls.ok()) throw CLI::ValidationError("--peer-urls", urls.status().message());
    added.peer_urls = *std::move(urls);
  };
  for (CLI::App* command : {add, update, replace}) {
    command
        ->add_option_function<std::string>(
            "--peer-urls", read_urls,
            "Where the other members reach it, http://host:port, separated by commas")
        ->required();
  }
  add->add_flag("--learner", added.learner,
                "Keep the member a learner, which does not vote, until you run 'member promote'");
  add->add_option("--site", added.site,
                  "The member's site. Unless that is an active site, the member becomes a standby")
      ->check(CLI::Validator(CheckSiteArgument, ""));
  AddDurationOption(replace, "--timeout", &timeout, "How long to wait for the new member")
      ->default_str("10m");
}

void AdminCli::AddMaintenance(CLI::App* app) {
  CLI::App* alarm = AddGroup(app, "alarm", {.topic = HelpTopic::kHealth, .order = 1},
                             "List or clear the cluster's alarms", "raftkvctl alarm list");
  Add(alarm, "list", {.only_reads = true}, "List the alarms", "raftkvctl alarm list",
      [](const Context& c) { return RunAlarmList(c.client, c.output); });
  Add(alarm, "disarm", "Clear all alarms", "raftkvctl alarm disarm",
      [](const Context& c) { return RunAlarmDisarm(c.client, c.output); });
  CLI::App* defrag = Add(app, "defrag", {.topic = HelpTopic::kMembers},
                         "Defragment each endpoint's database to free disk space, and wait until "
                         "that is done; reads and writes continue meanwhile",
                         "raftkvctl defrag --cluster", [this](const Context& c) {
                           return RunDefrag(c.client, c.output, cluster);
                         });
  CLI::App* hashkv = Add(
      app, "hashkv", {.topic = HelpTopic::kHealth, .order = 1, .only_reads = true},
      "Compare a hash of the data at one revision between endpoints", "raftkvctl hashkv --cluster",
      [this](const Context& c) { return RunHashKv(c.client, c.output, cluster, revision); });
  hashkv->add_option("--rev", revision, "The revision (default: the newest that all have)");
  for (CLI::App* command : {defrag, hashkv}) {
    command->add_flag("--cluster", cluster, "Every member, not only --endpoints");
  }
}

void AdminCli::AddSnapshot(CLI::App* app) {
  CLI::App* group =
      AddGroup(app, "snapshot", {.topic = HelpTopic::kBackups},
               "Save, check and restore snapshots, which are full backups in one file",
               "raftkvctl snapshot save backup.db");
  CLI::App* save =
      Add(group, "save", "Save a snapshot of a running node in a file",
          "raftkvctl snapshot save backup.db", [this](const Context& c) {
            return RunSnapshotSave(c.client, c.output, path, {format == "etcd", allows_stale});
          });
  CLI::App* status = Add(group, "status", {.only_reads = true},
                         "Check a snapshot of raftkv or etcd, and say what it holds",
                         "raftkvctl snapshot status backup.db -w table", [this](const Context& c) {
                           return RunSnapshotStatus(c.output, path, restore.skip_hash_check);
                         });
  CLI::App* const r =
      Add(group, "restore",
          "Restore a snapshot into the data directory of one node of a new cluster; no node needs "
          "to run",
          "raftkvctl snapshot restore backup.db --name n1 --initial-cluster "
          "n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380 --initial-cluster-token restored "
          "--initial-advertise-peer-urls http://10.0.0.1:2380 --data-dir n1.raftkv",
          [this](const Context& c) { return RunSnapshotRestore(c.output, restore); });
  save->add_option("file", path, "The snapshot file; - for standard output")->required();
  status->add_option("file", path, "The snapshot file")->required();
  r->add_option("file", restore.path, "The snapshot file")->required();
  r->add_option("--data-dir", restore.data_dir,
                "The data directory to create (default: <name>.raftkv)");
  r->add_flag("--keep-existing", restore.keeps_existing,
              "Do nothing, and succeed, if --data-dir has a node's data already");
  AddNewClusterOptions(r, &restore);
  save->add_option("--format", format, "'raftkv', or 'etcd' for a file that etcd can restore too")
      ->check(CLI::IsMember({"raftkv", "etcd"}))
      ->capture_default_str();
  save->add_flag(
      "--allow-stale", allows_stale,
      "If no endpoint has current data, save what one has that lacks a quorum or has the "
      "alarm CORRUPT");
  status->add_flag("--skip-hash-check", restore.skip_hash_check,
                   "Accept an etcd file without a SHA-256, such as a copy of member/snap/db");
  r->add_flag("--mark-compacted", restore.asks_to_mark_compacted,
              "Compact all key history; that is the default whenever the revision is raised");
  r->add_flag(
      "--skip-hash-check", restore.skip_hash_check,
      "Accept an etcd file whose SHA-256 is missing or wrong, such as a copy of member/snap/db");
  r->add_option("--wal-dir,--initial-memory-map-size", unused,
                "Ignored; accepted for compatibility with etcdutl");
}

}  // namespace

std::unique_ptr<Subcommands> AddAdminCommands(CLI::App* app) {
  return std::make_unique<AdminCli>(app);
}

}  // namespace raftkv::tools::ctl
