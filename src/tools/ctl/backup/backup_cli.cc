#include "tools/ctl/backup/backup_cli.h"

#include <CLI/CLI.hpp>
#include <algorithm>

namespace raftkv::tools::ctl {

void BackupCli::AddTo(CLI::App* app, Subcommands* commands) {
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

}  // namespace raftkv::tools::ctl
