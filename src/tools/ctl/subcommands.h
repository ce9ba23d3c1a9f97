// Declares raftkvctl's subcommands, and runs the one that the command line names.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/cli/help.h"
#include "tools/ctl/commands.h"
#include "tools/ctl/requests.h"

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace raftkv::tools::ctl {

// The headings of raftkvctl --help, in their order.
enum class HelpTopic {
  kKeys,
  kHistory,
  kLeases,
  kHealth,
  kDiagnostics,
  kMembers,
  kBackups,
  kSecurity,
  kOther
};

struct CommandTraits {
  HelpTopic topic = HelpTopic::kOther;  // only top-level subcommands need one
  // A topic lists lower numbers first, and equal ones in the order in which they were added.
  int order = 0;
  // If the output is lost, a subcommand that only reads exits with kExitFailed, not kExitUnknown.
  bool only_reads = false;
};

// Adds a subcommand that only groups others, one of which must follow it.
CLI::App* AddGroup(CLI::App* app, const std::string& name, CommandTraits traits,
                   const std::string& description, const std::string& example);

// Adds a flag that takes what ParseDurationMs does.
CLI::Option* AddDurationOption(CLI::App* command, const std::string& name,
                               std::chrono::milliseconds* duration, const std::string& description);

// Returns the subcommands of `app`, grouped for its help.
std::vector<cli::Topic> SubcommandTopics(const CLI::App& app);

// Returns whether the subcommand that `app` has parsed is known to change nothing.
bool OnlyReads(const CLI::App& app);

// Prints what is wrong with the command line, and returns kExitUsage.
int UsageError(const Output& output, const std::string& message);

// Asks whether to go on, and reads the answer from standard input.
bool IsConfirmed(std::ostream* err);

// Holds subcommands and the functions that run them. A derived class also holds their arguments,
// so it must live until the command line was parsed and the subcommand has run.
class Subcommands {
 public:
  // Holds what a subcommand needs besides its own arguments.
  struct Context {
    Client* client;
    const Output& output;
    WordEncoding words;
    size_t after_dashes;  // the number of words after --
    bool json = false;    // -w json was given
  };
  // Runs a subcommand, and returns its exit code.
  using Runner = std::function<int(const Context&)>;

  virtual ~Subcommands() = default;

  // Adds a subcommand with an example in its help, and remembers `run` for it.
  CLI::App* Add(CLI::App* app, const std::string& name, CommandTraits traits,
                const std::string& description, const std::string& example, Runner run);
  CLI::App* Add(CLI::App* app, const std::string& name, const std::string& description,
                const std::string& example, Runner run) {
    return Add(app, name, CommandTraits{}, description, example, std::move(run));
  }

  // Runs the subcommand that was given, and returns its exit code. Returns std::nullopt if it is
  // not one of these.
  std::optional<int> Run(const Context& context) const;

  // Returns whether the arguments contain a password.
  virtual bool has_password() const { return false; }

 private:
  std::vector<std::pair<CLI::App*, Runner>> runners_;
};

// Adds watch, lease, lock and elect (coordination_cli.cc).
std::unique_ptr<Subcommands> AddCoordinationCommands(CLI::App* app);
// Adds undo (undo/undo_cli.cc).
std::unique_ptr<Subcommands> AddUndoCommand(CLI::App* app);
// Adds slow, clients, usage, locks and events (activity/activity_cli.cc).
std::unique_ptr<Subcommands> AddActivityCommands(CLI::App* app);
// Adds member, alarm, defrag, hashkv and snapshot (admin_cli.cc).
std::unique_ptr<Subcommands> AddAdminCommands(CLI::App* app);
// Adds site and prefer-leader (sites/site_cli.cc).
std::unique_ptr<Subcommands> AddSiteCommands(CLI::App* app);
// Adds recover, rollback and site take-over (recover/recover_cli.cc). Call it after AddSiteCommands.
std::unique_ptr<Subcommands> AddRecoverCommands(CLI::App* app);
// Adds upgrade (upgrade/upgrade_cli.cc).
std::unique_ptr<Subcommands> AddUpgradeCommands(CLI::App* app);
// Adds certs, which works on files alone and uses no client or printer (certs_cli.cc).
std::unique_ptr<Subcommands> AddCertsCommands(CLI::App* app);
// Adds user, role and auth (auth_cli.cc).
std::unique_ptr<Subcommands> AddAuthCommands(CLI::App* app);

// Adds quota (quotas/quota_cli.cc).
std::unique_ptr<Subcommands> AddQuotaCommands(CLI::App* app);

// Adds top and doctor (monitor/monitor_cli.cc).
std::unique_ptr<Subcommands> AddMonitorCommands(CLI::App* app);

// Adds migrate (migrate/migrate_cli.cc).
std::unique_ptr<Subcommands> AddMigrateCommand(CLI::App* app);

}  // namespace raftkv::tools::ctl
