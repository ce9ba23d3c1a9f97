#include "tools/ctl/backup/backup_cli.h"

#include <CLI/CLI.hpp>
#include <algorithm>

#include "tools/ctl/member_choice.h"

namespace raftkv::tools::ctl {

void BackupCli::AddBackup(CLI::App* app, Subcommands* commands) {
  using Context = Subcommands::Context;
  const auto as_json = [app] {
    const CLI::Option* const format = app->get_option("--write-out");
    return format->count() > 0 && format->as<std::string>() == "json";
  };
  CLI::App* group = AddCommand(app, "backup", {.topic = HelpTopic::kBackups},
                               "The continuous backup that raftkvd --backup-to keeps",
                               "raftkvctl backup list /mnt/backup");
  group->require_subcommand(1);
  commands->Add(group, "now", "Have the cluster write a full copy, and wait until it was read back",
                "raftkvctl backup now", [as_json](const Context& c) {
                  return RunBackupNow(c.client, c.output, as_json());
                });
  commands->Add(group, "take-over",
                "After a move to new addresses: give the cluster the series that it wrote before",
                "raftkvctl backup take-over",
                [](const Context& c) { return RunBackupTakeOver(c.client, c.output); });
  CLI::App* list = commands->Add(
      group, "list", {.only_reads = true},
      "Say which moments can be restored, and which files are missing",
      "raftkvctl backup list s3://backups/raftkv",
      [this, as_json](const Context& c) { return RunBackupList(c.output, source_, as_json()); });
  CLI::App* verify = commands->Add(
      group, "verify",
      "Restore all of it, and compare the result with each full copy; with --endpoints, also with "
      "the running cluster",
      "raftkvctl backup verify /mnt/backup --endpoints 127.0.0.1:2379",
      [this, as_json, app](const Context& c) {
        const CLI::Option* const endpoints = app->get_option("--endpoints");
        const bool has_cluster = endpoints->count() > 0;
        // RAFTKVCTL_ENDPOINTS may be set for a whole machine, also for verifying any other backup.
        const bool is_typed = std::ranges::count(app->parse_order(), endpoints) > 0;
        return RunBackupVerify(has_cluster ? c.client : nullptr, is_typed, c.output, source_,
                               as_json());
      });
  CLI::App* restore = commands->Add(
      group, "restore",
      "Make the data directory of one node of a new cluster, as of any moment; no node needs to "
      "run",
      "raftkvctl backup restore /mnt/backup --to '2027-01-05 14:03' --name n1 --data-dir n1.raftkv "
      "--initial-cluster-token restored --initial-advertise-peer-urls http://10.0.0.1:2380",
      [this](const Context& c) { return RunBackupRestore(c.output, source_, restore_); });
  restore->add_option("--to,--at", restore_.to,
                      "A revision, or a time such as '2027-01-05 14:03' or '1h ago' (default: the "
                      "newest moment)");
  CLI::Option* const data_dir =
      restore->add_option("--data-dir", restore_.data_dir, "What to make (default: <name>.raftkv)");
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
    command->add_option("place", source_.place.place, "A directory, or s3://BUCKET/PREFIX")
        ->required();
    AddBackupSourceFlags(command, &source_);
  }
}

void BackupCli::AddRollback(CLI::App* app, Subcommands* commands) {
  using Choice = datadir::RollbackChoice::Kind;
  CLI::App* group = AddCommand(app, "rollback", {.topic = HelpTopic::kBackups},
                               "Choose between old copies of the data and a newer backup. Run it "
                               "on one member's machine; it needs no login",
                               "raftkvctl rollback accept /var/lib/raftkv/data");
  group->require_subcommand(1);
  const auto add = [&](const char* name, Choice choice, const char* help, const char* example) {
    const auto run = [this, choice](const Subcommands::Context& c) {
      return RunRollback(c.output, data_dir_, choice);
    };
    commands->Add(group, name, help, example, run)
        ->add_option("data-dir,--data-dir", data_dir_, "The member's data directory")
        ->required();
  };
  add("accept", Choice::kAccept,
      "Say that you rolled back on purpose, best before the members start. It also ends the alert "
      "about a rollback or an automatic restore",
      "raftkvctl rollback accept /var/lib/raftkv/data");
  add("reject", Choice::kReject,
      "Have members that wait for a choice set their data aside, and restore the backup",
      "raftkvctl rollback reject /var/lib/raftkv/data");
}

void BackupCli::AddTo(CLI::App* app, Subcommands* commands) {
  using Context = Subcommands::Context;
  AddBackup(app, commands);
  AddRollback(app, commands);
  CLI::App* recover =
      commands->Add(app, "recover", {.topic = HelpTopic::kBackups},
                    "After the loss of a majority: make a surviving member a cluster of its own, "
                    "with every write "
                    "that it has. Run it on that machine; it needs no login",
                    "raftkvctl recover /var/lib/raftkv/data",
                    [this](const Context& c) { return RunRecover(c.output, recover_); });
  recover
      ->add_option("data-dir,--data-dir", recover_.data_dirs,
                   "The survivor's data directory; of several, the best is taken")
      ->required();
  recover->add_flag("--dry-run", recover_.is_dry_run,
                    "Only say how far stopped survivors' logs go, and what may be missing");
  recover->add_flag("--no-bump-revision", recover_.request.keeps_revisions,
                    "Keep revisions and history: only if all clients that watch are restarted");
  recover->add_flag("--here", recover_.request.ignores_better_survivors,
                    "Go on even if another running survivor has newer writes");
  CLI::App* heal = commands->Add(app->get_subcommand("member"), "heal",
                                 "Have a member whose data is damaged or gone get it anew from the "
                                 "others, at the same address",
                                 "raftkvctl member heal n2", [this](const Context& c) {
                                   return RunMemberHeal(c.client, c.output, member_);
                                 });
  heal->add_option("member", member_, kMemberArgumentHelp)->required();
}

}  // namespace raftkv::tools::ctl
