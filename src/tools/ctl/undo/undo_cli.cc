// Defines the subcommand undo.
#include <iostream>
#include <optional>
#include <string>

#include "common/cli/cli11.h"
#include "common/cli/point_flag.h"
#include "common/formats/moment.h"
#include "tools/ctl/call.h"
#include "tools/ctl/subcommands.h"
#include "tools/ctl/undo/carry_out.h"
#include "tools/ctl/undo/old_state.h"
#include "tools/ctl/undo/plan.h"
#include "tools/ctl/undo/summary.h"

namespace raftkv::tools::ctl::undo {
namespace {

class UndoCli : public Subcommands {
 public:
  explicit UndoCli(CLI::App* app) {
    CLI::App* command =
        Add(app, "undo", {.topic = HelpTopic::kHistory},
            "Restore keys or prefixes to their state at an earlier time, as new writes. Shows what "
            "would change, and asks for confirmation. The old values come from the key history, or "
            "else from the continuous backup. A key that changes while the command runs is left "
            "alone; the exit code is then 1, although the other keys are restored",
            "raftkvctl undo --prefix config/ --at '10m ago'\n"
            "  raftkvctl undo config/log-level --rev 1200 --yes\n"
            "  raftkvctl undo /registry/namespaces/shop --pattern '/registry/**/shop/*' "
            "--deleted-only --at 14:03",
            [this](const Context& c) { return Undo(c); });
    // As an ordinary list, CLI11 would take the key "[a,b]" for two.
    constexpr int kAny = CLI::detail::expected_max_vector_size;
    const CLI::callback_t take = [](const CLI::results_t&) { return true; };
    CLI::Option* keys = command->add_option("key", take, "The keys, or the prefixes");
    keys->type_name("TEXT")->expected(kAny, kAny)->allow_extra_args(false)->take_all();
    keys->each([this](const std::string& key) { typed_.keys.push_back(key); });
    command->add_flag("--prefix", typed_.are_prefixes, "Undo every key that starts with a KEY")
        ->needs(keys);
    command->add_option("--pattern", typed_.patterns, kPatternHelp)
        ->expected(1)
        ->allow_extra_args(false)
        ->take_all();
    command->add_flag("--deleted-only", choices_.deleted_only,
                      "Only restore deleted keys, the oldest first; leave existing keys alone");
    CLI::Option* revision = command->add_option("--rev", revision_, "Go back to this revision");
    cli::AddAtOption(command, &at_, "Go back to this point")->excludes(revision);
    command->add_flag("-y,--yes", is_confirmed_, "Don't ask for confirmation");
    command->add_flag("--dry-run", is_dry_run_, "List all that would change, and change nothing");
    command->add_flag("--keep-new", choices_.keep_new, "Don't delete keys that were created since");
    command->add_flag("--restore-expired", choices_.restore_expired,
                      "Also put back keys whose lease has ended, without a lease");
    command->add_option("--backup", backup_.place.place,
                        "The continuous backup to read if the key history does not reach back far "
                        "enough: DIR or s3://BUCKET/PREFIX (default: the cluster's --backup-to)");
    AddBackupSourceFlags(command, &backup_);
  }

  bool has_password() const override { return !backup_.place.s3_secret_key.empty(); }

 private:
  StatusOr<KeySelection> ToSelection(WordEncoding encoding) const {
    if (typed_.empty()) return InvalidArgument("a key is required, or a prefix, or --pattern");
    KeySelection selection = typed_;
    const bool has_several = selection.keys.size() + selection.patterns.size() > 1;
    for (std::string& key : selection.keys) {
      if (key.empty() && !selection.are_prefixes) {
        return InvalidArgument("the key is empty (--prefix '' is every key)");
      }
      if (key.empty() && has_several) return InvalidArgument("one of the prefixes is empty");
      if (has_several && at_ && ParseMoment(at_->text + " " + key, NowMs()).ok()) {
        return InvalidArgument("put the time in quotes: --at '" + at_->text + " " + key + "'");
      }
      RAFTKV_ASSIGN_OR_RETURN(key, DecodeWord(key, encoding));
    }
    for (std::string& pattern : selection.patterns) {
      if (pattern.empty()) return InvalidArgument("the pattern is empty ('**' is every key)");
      RAFTKV_ASSIGN_OR_RETURN(pattern, DecodeWord(pattern, encoding));
    }
    return selection;
  }

  StatusOr<backup::Target> ToTarget() const {
    if (at_ && at_->revision) return backup::Target{.revision = at_->revision};
    if (at_) return backup::Target{.time_ms = at_->time_ms.value_or(NowMs())};
    if (revision_ > 0) return backup::Target{.revision = revision_};
    return InvalidArgument("say how far to go back, with --at TIME or --rev N (at least 1)");
  }

  int Undo(const Context& c) const {
    const auto fail = [&](const Status& status, int code = kExitFailed) {
      return Fail(c.output, "undo", status.message(), code);
    };
    const StatusOr<KeySelection> keys = ToSelection(c.words);
    if (!keys.ok()) return fail(keys.status(), kExitUsage);
    const StatusOr<backup::Target> target = ToTarget();
    if (!target.ok()) return fail(target.status(), kExitUsage);

    // Fetching may take long, and what changes meanwhile must stay.
    const StatusOr<int64_t> began_at = AskPresentRevision(c.client, keys->Ranges().front());
    if (!began_at.ok() && began_at.status().code() != Code::kUnimplemented) {
      return fail(began_at.status());
    }
    StatusOr<OldState> old = FetchOldState(c.client, c.output, *keys, *target, backup_);
    if (!old.ok()) return fail(old.status());  // which says more if the server is etcd
    if (!began_at.ok()) return fail(began_at.status());
    const StatusOr<Plan> plan =
        MakePlan(c.client, *keys, *began_at, old->keys.get(), choices_, backup_.scratch_dir);
    if (!plan.ok()) return fail(plan.status());
    old->keys.reset();
    // Standard output has nothing but the JSON, and still nobody answers without seeing the plan.
    std::ostream* text = c.json ? c.output.err : c.output.out;
    if (target->time_ms) *text << "Going back to " << FormatMoment(*target->time_ms) << ".\n";
    if (const Status shown = ShowPlan(*old, *plan, is_dry_run_, text); !shown.ok()) {
      return fail(shown);
    }

    if (is_dry_run_ || plan->tally.writes() == 0) {
      *text << (is_dry_run_ ? "Nothing was changed (--dry-run).\n" : "There is nothing to undo.\n");
      if (c.json) *c.output.out << SummaryAsJson(*old, *plan, nullptr);
      return kExitOk;
    }
    if (!is_confirmed_ && !IsConfirmed(c.output.err)) {
      return Fail(c.output, "undo", "nothing was changed; answer y, or use --yes");
    }

    const Outcome outcome = CarryOut(c.client, *plan, choices_, c.output.err);
    ShowOutcome(*plan, outcome, *keys, choices_.deleted_only, text);
    if (c.json) *c.output.out << SummaryAsJson(*old, *plan, &outcome);
    if (outcome.stopped.ok()) {
      return outcome.changed_meanwhile + outcome.refused == 0 ? kExitOk : kExitFailed;
    }
    // A time such as '10m ago' would be another one by then.
    const std::string same =
        target->time_ms ? ", with --at '" + FormatMoment(*target->time_ms) + "'" : "";
    return Fail(c.output, "undo",
                outcome.stopped.message() + ". It is safe to run the undo again" + same,
                outcome.stopped.code() == Code::kOutcomeUnknown ? kExitUnknown : kExitFailed);
  }

  KeySelection typed_;
  std::optional<cli::GivenPoint> at_;
  int64_t revision_ = 0;
  bool is_confirmed_ = false;
  bool is_dry_run_ = false;
  Choices choices_;
  BackupSourceFlags backup_;
};

}  // namespace
}  // namespace raftkv::tools::ctl::undo

namespace raftkv::tools::ctl {

std::unique_ptr<Subcommands> AddUndoCommand(CLI::App* app) {
  return std::make_unique<undo::UndoCli>(app);
}

}  // namespace raftkv::tools::ctl
