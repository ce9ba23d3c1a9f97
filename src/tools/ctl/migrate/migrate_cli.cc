#include "tools/ctl/migrate/migrate_cli.h"

#include <CLI/CLI.hpp>

#include "tools/ctl/migrate/migration.h"

namespace raftkv::tools::ctl {

void MigrateCli::ClusterFlags::AddTo(CLI::App* command, const std::string& flag,
                                     const std::string& cluster, const std::string& user_variable) {
  command->add_option(flag, endpoints, "Endpoints of the " + cluster + ", separated by commas")
      ->required();
  command->add_option(flag + "-cacert", tls.cacert, "Like --cacert, for the " + cluster);
  command->add_option(flag + "-cert", tls.cert, "Like --cert, for the " + cluster);
  command->add_option(flag + "-key", tls.key, "Like --key, for the " + cluster);
  command
      ->add_option(flag + "-user", login.user,
                   "Like --user, for the " + cluster + "; needs the role root")
      ->envname(user_variable);
}

Status MigrateCli::ClusterFlags::ApplyTo(ClientOptions* options) const {
  RAFTKV_ASSIGN_OR_RETURN(options->login, MakeLogin(login));
  return SetEndpoints(endpoints, tls, options);
}

MigrateCli::MigrateCli(CLI::App* app)
    : command_(AddCommand(app, "migrate", {.topic = HelpTopic::kBackups},
                          "Copy a running etcd or raftkv cluster to an empty one, and follow its "
                          "changes until Ctrl-C",
                          "raftkvctl migrate --from etcd1:2379 --to raftkv1:2379")) {
  from_.AddTo(command_, "--from", "source", "RAFTKVCTL_FROM_USER");
  to_.AddTo(command_, "--to", "target", "RAFTKVCTL_TO_USER");
  command_->add_option(
      "--passwords", passwords_,
      "A file with NAME:PASSWORD for users whose password is to change, or can't be copied");
  command_->add_flag(
      "--copy-root-password", copies_root_password_,
      "At the end, give root the password that it has at the source, in place of the "
      "one in --to-user");
  command_->add_option("--scratch-dir", scratch_dir_,
                       "Where the source's snapshot is kept meanwhile (default: $TMPDIR or /tmp)");
  command_->add_flag("--once", once_, "Finish after the first copy, without waiting for Ctrl-C");
  command_->add_flag("--no-bump-revision", no_bump_revision_,
                     "Where revisions can't be kept, don't raise the target's above the source's: "
                     "only if you restart every client that remembers a revision");
}

std::optional<int> MigrateCli::Run(const ClientOptions& common, const Output& output) const {
  if (!*command_) return std::nullopt;
  if (common.login != nullptr)
    return UsageError(output,
                      "migrate: use --from-user and --to-user instead of --user or RAFTKVCTL_USER");
  const StatusOr<Passwords> passwords =
      passwords_.empty() ? Passwords() : ReadPasswords(passwords_);
  if (!passwords.ok()) return UsageError(output, "--passwords: " + passwords.status().message());
  MigrationOptions options{
      common, common, *passwords, once_, no_bump_revision_, copies_root_password_, scratch_dir_};
  if (const Status status = from_.ApplyTo(&options.source); !status.ok()) {
    return UsageError(output, "--from: " + status.message());
  }
  if (const Status status = to_.ApplyTo(&options.target); !status.ok()) {
    return UsageError(output, "--to: " + status.message());
  }
  return RunMigration(options, output);
}

}  // namespace raftkv::tools::ctl
