// Defines the command line of `recover`, and of its shortcuts `rollback` and `site take-over`.
#include <unistd.h>

#include "common/cli/cli11.h"
#include "common/cli/point_flag.h"
#include "tools/ctl/call.h"
#include "tools/ctl/recover/local_node.h"
#include "tools/ctl/recover/recover.h"
#include "tools/ctl/subcommands.h"

namespace raftkv::tools::ctl {
namespace {

class RecoverCli final : public Subcommands {
 public:
  explicit RecoverCli(CLI::App* app) : app_(app) {
    AddRecover();
    AddRollback();
    AddTakeOver();
  }

 private:
  using Kind = raftkvpb::RecoverRequest::Kind;

  void AddQuestionFlags(CLI::App* command, const char* yes_help) {
    CLI::Option* const yes = command->add_flag("-y,--yes", flags_.is_confirmed, yes_help);
    command
        ->add_flag("--dry-run", flags_.is_dry_run,
                   "Only show what could be done, and what it loses")
        ->excludes(yes);
  }

  void AddRecover() {
    CLI::App* const command = Add(
        app_, "recover", {.topic = HelpTopic::kBackups},
        "Find out why the cluster does not work, show what each member and the backup have, and "
        "carry out the repair that you choose. Run it on a member's machine, as root or as the "
        "node's user; it needs no login and no leader",
        "raftkvctl recover\n  raftkvctl recover --choose restore --to '1h ago'",
        std::bind_front(&RecoverCli::Recover, this));
    command->add_option("data-dir,--data-dir", flags_.data_dirs,
                        "The node's data directory (default: that of the node on this machine). "
                        "Without a terminal and other flags, this goes on with that member alone; "
                        "of several, with the one that has the newest log");
    AddQuestionFlags(command, "Take the default choice without asking, and fail if there is none");
    command->add_option("--choose", flags_.chosen, "Take the choice of this name without asking");
    cli::AddPointOption(command, "--to", &to_, "Restore this point instead of the newest");
    command->add_flag(
        "--no-bump-revision", keeps_revisions_,
        "When going on with a survivor, keep the revision and the key history. Use this only if "
        "you restart all clients that watch");
    command->add_flag(
        "--here", is_here_,
        "Go on with this member even if another running survivor has newer writes, or the backup "
        "shows that the cluster was restored or recovered since this member last ran");
  }

  void AddRollback() {
    CLI::App* const group =
        AddGroup(app_, "rollback", {.topic = HelpTopic::kBackups},
                 "Make the choice of 'recover' between the members' data and a newer backup, also "
                 "before the members start",
                 "raftkvctl rollback accept /var/lib/raftkv/data");
    const auto add = [&](const std::string& name, Kind kind, const char* help, const char* effect) {
      const auto run = [=, this](const Context& c) {
        flags_.command = "rollback";
        flags_.fixed.emplace().set_name(name);
        flags_.fixed->add_effects(effect);
        flags_.fixed->add_steps()->set_kind(kind);
        return Start(c);
      };
      AddDirectory(
          Add(group, name, help, "raftkvctl rollback " + name + " /var/lib/raftkv/data", run));
    };
    add("accept", raftkvpb::RecoverRequest::KEEP_DATA,
        "Keep the members' data, although the backup is newer. It also clears the alert about an "
        "automatic restore",
        "The cluster keeps its data. If its backup is newer, it goes on as a new history with a "
        "raised revision, and the backup keeps the newer writes.");
    add("reject", raftkvpb::RecoverRequest::RESTORE,
        "Restore the newer backup: the members that are waiting for this choice move their own "
        "data "
        "aside",
        "If the members wait for a choice, they set their data aside and restore the backup. That "
        "needs all of them.");
  }

  void AddTakeOver() {
    CLI::App* const command =
        Add(app_->get_subcommand("site"), "take-over",
            "Make the choice of 'recover' that fails over to this member's site, after the active "
            "site is lost. First shows which writes may be lost",
            "raftkvctl site take-over /var/lib/raftkv/data", [this](const Context& c) {
              flags_.command = "site take-over";
              flags_.wish.set_offers_only_going_on(true);
              flags_.wish.set_is_takeover(true);
              return Start(c);
            });
    AddDirectory(command);
    AddQuestionFlags(command, "Don't ask for confirmation");
  }

  void AddDirectory(CLI::App* command) {
    command
        ->add_option("data-dir,--data-dir", flags_.data_dirs,
                     "The node's data directory (default: that of the node on this machine)")
        ->expected(0, 1);
  }

  int Recover(const Context& c) {
    raftkvpb::RecoverRequest& wish = flags_.wish;
    wish.set_keeps_revisions(keeps_revisions_);
    wish.set_ignores_better_survivors(is_here_);
    if (to_ && to_->time_ms) wish.set_to_ms(*to_->time_ms);
    if (to_ && to_->revision) wish.set_to_revision(*to_->revision);
    const bool names_survivor = !flags_.data_dirs.empty() && isatty(STDIN_FILENO) == 0 &&
                                !flags_.is_confirmed && !flags_.is_dry_run &&
                                flags_.chosen.empty() && !to_;
    wish.set_offers_only_going_on(names_survivor || is_here_);
    flags_.is_confirmed =
        flags_.is_confirmed || (wish.offers_only_going_on() && isatty(STDIN_FILENO) == 0);
    return Start(c);
  }

  int Start(const Context& c) {
    if (flags_.data_dirs.empty()) {
      const StatusOr<std::string> found =
          FindLocalNode(c.client->options().endpoints, app_->count("--endpoints") > 0);
      if (!found.ok()) return Fail(c.output, flags_.command, found.status().message());
      flags_.data_dirs = {*found};
    }
    return RunRecover(c.output, flags_);
  }

  CLI::App* const app_;
  RecoverFlags flags_;
  std::optional<cli::GivenPoint> to_;
  bool keeps_revisions_ = false;
  bool is_here_ = false;
};

}  // namespace

std::unique_ptr<Subcommands> AddRecoverCommands(CLI::App* app) {
  return std::make_unique<RecoverCli>(app);
}

}  // namespace raftkv::tools::ctl
