#include "tools/ctl/backup/backup_cli.h"

#include <CLI/CLI.hpp>
#include <algorithm>

namespace raftkv::tools::ctl {

void BackupCli::AddBackup(CLI::App* app, Subcommands* commands) {
  using Context = Subcommands::Context;
  CLI::App* group =
      AddGroup(app, "backup", {.topic = HelpTopic::kBackups},
               "Manage, verify and restore the continuous backup that raftkvd --backup-to writes",
               "raftkvctl backup list /mnt/backup");
  commands->Add(group, "now", "Take a full backup now, and wait until the cluster has read it back",
                "raftkvctl backup now",
                [](const Context& c) { return RunBackupNow(c.client, c.output); });
  commands->Add(group, "take-over",
                "Make a cluster that has moved to new peer URLs the owner of the backup series "
                "that it wrote before the move",
                "raftkvctl backup take-over",
                [](const Context& c) { return RunBackupTakeOver(c.client, c.output); });
  CLI::App* list =
      commands->Add(group, "list", {.only_reads = true},
                    "Show which points in time can be restored, and which files are missing",
                    "raftkvctl backup list s3://backups/raftkv",
                    [this](const Context& c) { return RunBackupList(c.output, source_, c.json); });
  CLI::App* verify = commands->Add(
      group, "verify",
      "Verify the backup: restore all of it in a temporary directory, and compare the result with "
      "each full backup; with --endpoints, also with the running cluster",
      "raftkvctl backup verify /mnt/backup --endpoints 127.0.0.1:2379",
      [this, app](const Context& c) {
        const CLI::Option* const endpoints = app->get_option("--endpoints");
        const bool has_cluster = endpoints->count() > 0;
        // RAFTKVCTL_ENDPOINTS may be set for a whole machine, also for verifying any other backup.
        const bool is_typed = std::ranges::count(app->parse_order(), endpoints) > 0;
        return RunBackupVerify(has_cluster ? c.client : nullptr, is_typed, c.output, source_,
                               c.json);
      });
  CLI::App* restore = commands->Add(
      group, "restore",
      "Restore any point in time into the data directory of one node of a new cluster "
      "(point-in-time recovery); no node needs to run",
      "raftkvctl backup restore /mnt/backup --to '2027-01-05 14:03' --name n1 --data-dir n1.raftkv "
      "--initial-cluster-token restored --initial-advertise-peer-urls http://10.0.0.1:2380",
      [this](const Context& c) { return RunBackupRestore(c.output, source_, restore_); });
  // It is parsed later, because a script with --keep-existing may no longer set its variable.
  restore
      ->add_option("--to,--at", restore_.to,
                   "Restore to this point: a revision, or a time such as '2027-01-05 14:03', 14:03 "
                   "or '1h ago'")
      ->type_name("TIME")
      ->default_str("latest");
  CLI::Option* const data_dir = restore->add_option(
      "--data-dir", restore_.data_dir, "The data directory to create (default: <name>.raftkv)");
  restore
      ->add_option(
          "--out", restore_.out,
          "Write a backup file instead, for snapshot restore or raftkv-dump; - for standard output")
      ->excludes(data_dir);
  restore
      ->add_flag("--keep-existing", restore_.keeps_existing,
                 "Do nothing, and succeed, if --data-dir has a node's data already")
      ->needs(data_dir);
  AddNewClusterOptions(restore, &restore_);
  for (CLI::App* command : {list, verify, restore}) {
    command
        ->add_option("place", source_.place.place,
                     "The backup storage: a directory, or s3://BUCKET/PREFIX")
        ->required();
    AddBackupSourceFlags(command, &source_);
  }
}

void BackupCli::AddRollback(CLI::App* app, Subcommands* commands) {
  using Choice = datadir::RollbackChoice::Kind;
  CLI::App* group =
      AddGroup(app, "rollback", {.topic = HelpTopic::kBackups},
               "Choose between the members' data and a newer backup, after the members were "
               "rolled back to disk snapshots. Run it on one member's machine; it needs no login",
               "raftkvctl rollback accept /var/lib/raftkv/data");
  const auto add = [&](const char* name, Choice choice, const char* help, const char* example) {
    const auto run = [this, choice](const Subcommands::Context& c) {
      return RunRollback(c.output, data_dir_, choice);
    };
    commands->Add(group, name, help, example, run)
        ->add_option("data-dir,--data-dir", data_dir_, "The member's data directory")
        ->required();
  };
  add("accept", Choice::kAccept,
      "Keep the members' data, although the backup is newer. If you roll back on purpose, run it "
      "before the members start. It also clears the alert about a rollback or an automatic restore",
      "raftkvctl rollback accept /var/lib/raftkv/data");
  add("reject", Choice::kReject,
      "Restore the newer backup: the members that are waiting for this choice move their own data "
      "aside",
      "raftkvctl rollback reject /var/lib/raftkv/data");
}

void BackupCli::AddTo(CLI::App* app, Subcommands* commands) {
  using Context = Subcommands::Context;
  AddBackup(app, commands);
  AddRollback(app, commands);
  CLI::App* recover =
      commands->Add(app, "recover", {.topic = HelpTopic::kBackups},
                    "Recover from a loss of quorum: make a surviving member a cluster of one, with "
                    "every write that it has. Run it on that member's machine; it needs no login",
                    "raftkvctl recover /var/lib/raftkv/data",
                    [this](const Context& c) { return RunRecover(c.output, recover_); });
  recover
      ->add_option(
          "data-dir,--data-dir", recover_.data_dirs,
          "The survivor's data directory; if you give several, the one with the newest log is used")
      ->required();
  recover->add_flag("--dry-run", recover_.is_dry_run,
                    "Change nothing; show where the logs of stopped survivors end, and which "
                    "writes may be missing");
  recover->add_flag(
      "--no-bump-revision", recover_.request.keeps_revisions,
      "Keep the revision and the key history. Use this only if you restart all clients that watch");
  recover->add_flag(
      "--here", recover_.request.ignores_better_survivors,
      "Recover from this member even if another running survivor has newer writes, or the backup "
      "shows that the cluster was restored or recovered since this member last ran");
}

}  // namespace raftkv::tools::ctl
