// Defines the command line of `migrate`.
#include <CLI/CLI.hpp>
#include <memory>
#include <string>

#include "tools/client/password.h"
#include "tools/client/tls_flags.h"
#include "tools/ctl/migrate/migration.h"
#include "tools/ctl/subcommands.h"

namespace raftkv::tools::ctl {
namespace {

class MigrateCli final : public Subcommands {
 public:
  explicit MigrateCli(CLI::App* app);

  bool has_password() const override {
    return from_.login.has_password() || to_.login.has_password();
  }

 private:
  struct ClusterFlags {
    std::string flag_prefix;
    std::string endpoints;
    TlsFlags tls;
    LoginFlags login;

    void AddTo(CLI::App* command, const std::string& flag, const std::string& cluster,
               const std::string& user_variable);
    Status ApplyTo(ClientOptions* options) const;
  };

  void AddTrialFlags();
  // Only the timeouts of `common` are used, so that one cluster never gets the credentials for the other.
  int Migrate(const ClientOptions& common, const Output& output) const;

  CLI::App* command_;
  ClusterFlags from_;
  ClusterFlags to_;
  std::string passwords_;
  MigrationOptions options_;  // without the clusters and the passwords
};

void MigrateCli::ClusterFlags::AddTo(CLI::App* command, const std::string& flag,
                                     const std::string& cluster, const std::string& user_variable) {
  flag_prefix = flag + "-";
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
  options->tls_flag_prefix = flag_prefix;
  return SetEndpoints(endpoints, tls, options);
}

MigrateCli::MigrateCli(CLI::App* app)
    : command_(Add(app, "migrate", {.topic = HelpTopic::kBackups},
                   "Copy a running etcd or raftkv cluster to an empty one, and follow its "
                   "changes until Ctrl-C",
                   "raftkvctl migrate --from etcd1:2379 --to raftkv1:2379",
                   [this](const Context& c) { return Migrate(c.client->options(), c.output); })) {
  from_.AddTo(command_, "--from", "source", "RAFTKVCTL_FROM_USER");
  to_.AddTo(command_, "--to", "target", "RAFTKVCTL_TO_USER");
  command_->add_option(
      "--passwords", passwords_,
      "A file with NAME:PASSWORD for users whose password is to change, or can't be copied");
  command_->add_flag(
      "--copy-root-password", options_.copies_root_password,
      "At the end, give root the password that it has at the source, in place of the "
      "one in --to-user");
  command_->add_option("--scratch-dir", options_.scratch_dir,
                       "Temporary directory for the source's snapshot, and for changes that are "
                       "not copied yet (default: $TMPDIR or /tmp)");
  command_->add_flag("--once", options_.once,
                     "Finish after the first copy, without waiting for Ctrl-C");
  command_->add_flag(
      "--no-bump-revision", options_.no_bump_revision,
      "If the copy can't keep the revisions, don't raise the target's revision above the source's. "
      "Use this only if you restart every client that remembers a revision");
  AddTrialFlags();
}

void MigrateCli::AddTrialFlags() {
  command_->add_flag("--read-only", options_.is_read_only,
                     "Make the target refuse other clients' writes until you switch over to it");
  command_
      ->add_flag("--trial", options_.is_trial,
                 "Run a trial, for weeks if you like: keep following the source, repeat its "
                 "compactions, compare the two clusters, print reports, and wait out outages. Only "
                 "Ctrl-C switches over, and only if the clients have stopped")
      ->excludes("--once");
  command_
      ->add_flag("--way-back", options_.keeps_way_back,
                 "Like --trial, but after the switchover, copy the target's changes back to the "
                 "source until the next Ctrl-C, so that clients can return to the source")
      ->excludes("--once")
      ->excludes("--copy-root-password");
  command_
      ->add_flag("--reseeded", options_.is_reseeded,
                 "Start copying changes back to a source that you have just restored from a "
                 "snapshot of the target")
      ->needs("--way-back");
  command_
      ->add_option(
          "--compare-rate", options_.compare_rate,
          "How many unchanged keys per second a trial compares again, at most (default: 500)")
      ->check(CLI::Range(1, 5000));
  AddDurationOption(command_, "--report-interval", &options_.report_interval,
                    "How often a trial reports lag, size and read times (default: 1m)");
  AddDurationOption(command_, "--max-lag", &options_.lag_max,
                    "Warn during a trial when the copy lags by more than this (default: 2s)");
}

int MigrateCli::Migrate(const ClientOptions& common, const Output& output) const {
  if (common.login != nullptr)
    return UsageError(output,
                      "migrate: use --from-user and --to-user instead of --user or RAFTKVCTL_USER");
  const StatusOr<Passwords> passwords =
      passwords_.empty() ? Passwords() : ReadPasswords(passwords_);
  if (!passwords.ok()) return UsageError(output, "--passwords: " + passwords.status().message());
  MigrationOptions options = options_;
  options.source = options.target = common;
  options.source_user = from_.login.user.substr(0, from_.login.user.find(':'));
  options.passwords = *passwords;
  options.is_trial = options.is_trial || options.keeps_way_back;
  for (const std::string flag : {"--compare-rate", "--report-interval", "--max-lag"}) {
    if (command_->count(flag) > 0 && !options.is_trial)
      return UsageError(output, flag + " needs --trial or --way-back");
  }
  if (const Status status = from_.ApplyTo(&options.source); !status.ok()) {
    return UsageError(output, "--from: " + status.message());
  }
  if (const Status status = to_.ApplyTo(&options.target); !status.ok()) {
    return UsageError(output, "--to: " + status.message());
  }
  return RunMigration(options, output);
}

}  // namespace

std::unique_ptr<Subcommands> AddMigrateCommand(CLI::App* app) {
  return std::make_unique<MigrateCli>(app);
}

}  // namespace raftkv::tools::ctl
