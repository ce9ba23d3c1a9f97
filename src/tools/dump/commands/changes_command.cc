// raftkv-dump changes: searches the puts and deletes of a continuous backup, or of any other input.
#include <fmt/core.h>

#include <iostream>
#include <memory>
#include <string>
#include <vector>

#include "backup/histories.h"
#include "tools/dump/commands/change_search.h"
#include "tools/dump/commands/commands.h"
#include "tools/dump/commands/left_out.h"
#include "tools/dump/rebuild/replay_flags.h"

namespace raftkv::tools::dump {
namespace {

// A full copy from which the changes of its series can be replayed.
struct StartingPoint {
  const backup::Series* series;
  const backup::FullCopy* copy;
};

// Returns them in order, from the last one before `since`.
std::vector<StartingPoint> StartingPoints(const std::vector<backup::Series>& catalog,
                                          const PastPoint& since) {
  std::vector<StartingPoint> points;
  for (const backup::Series& series : catalog) {
    for (const backup::FullCopy& copy : series.copies) {
      const backup::Moment made = series.MomentOf(copy);
      if (made.revision < since.revision || (made.time_ms != 0 && made.time_ms < since.time_ms)) {
        points.clear();
      }
      points.push_back({&series, &copy});
    }
  }
  return points;
}

class ChangesCommand : public Command {
 public:
  explicit ChangesCommand(CLI::App* parent)
      : Command(
            parent,
            {.name = "changes",
             .description = "Search the puts and deletes, oldest first. A continuous backup also "
                            "has those that the cluster has compacted",
             .example = "raftkv-dump changes data/n1 --prefix config/ --since '1h ago' --decode"}) {
    AddInput(&input_);
    app()->remove_option(app()->get_option("--backup-at"));
    input_.LeaveBackupUnconverted();
    app()
        ->add_option("--prefix", query_.keys.keys, "Only keys with this prefix. May be repeated")
        ->expected(1)
        ->allow_extra_args(false)
        ->take_all();
    app()
        ->add_option("--pattern", query_.keys.patterns, ctl::kPatternHelp)
        ->expected(1)
        ->allow_extra_args(false)
        ->take_all();
    AddHexInput("Prefixes and patterns are hexadecimal");
    cli::AddPointOption(app(), "--since", &since_, "From this point on");
    cli::AddPointOption(app(), "--until", &until_, "Up to this point");
    app()->add_option("--grep", query_.grep, "Only if the old or the new value contains this");
    app()->add_flag("--deleted-only", query_.deleted_only, "Only deletions");
    app()
        ->add_option("--limit", query_.limit, "Maximum number of results")
        ->check(CLI::PositiveNumber);
    app()->add_flag("--values", query_.values, "Show the bytes that were written or deleted");
    AddDecode()->excludes("--values");
    replay_.AddTo(app());
    app()->get_option("--replay")->description(kAlwaysReplays);
    ConvertIn(&replay_.scratch_parent());
  }

 private:
  Status Prepare() override {
    for (auto* const words : {&query_.keys.keys, &query_.keys.patterns}) {
      for (std::string& word : *words) RAFTKV_RETURN_IF_ERROR(ApplyHexInput(&word));
    }
    if (since_)
      query_.since = since_->is_newest() ? PastPoint{.time_ms = NowMs()} : PastPoint(*since_);
    if (until_) query_.until = *until_;
    query_.decoder = decoder();
    replay_.Imply();
    return replay_.Prepare(/*is_live=*/false);
  }

  Status Run(Report* report) override {
    ChangeSearch search(query_, report);
    RAFTKV_RETURN_IF_ERROR(input_.is_backup() ? SearchBackup(&search, report)
                                              : SearchDirectory(&search, report));
    search.End();
    return Status::Ok();
  }

  Status SearchDirectory(ChangeSearch* search, Report* report) const {
    RAFTKV_ASSIGN_OR_RETURN(const auto directory, NodeDirectory::Open(input_.directory()));
    RAFTKV_ASSIGN_OR_RETURN(const auto state,
                            RebuiltState::Make(*directory, *replay_.scratch(), replay_.options()));
    RAFTKV_RETURN_IF_ERROR(search->Search(state->kv()));
    ReportLeftOut(*directory, state->kv().applied().position.index, kReplayTheRest, report);
    return directory->CheckNotRunning();
  }

  Status SearchBackup(ChangeSearch* search, Report* report) const {
    ctl::BackupSourceFlags flags = input_.backup_choice().source;
    flags.scratch_dir = replay_.scratch()->path();
    const ctl::Output output{nullptr, &std::cerr, &std::cerr};
    RAFTKV_ASSIGN_OR_RETURN(const auto source, ctl::BackupSource::Open(flags, output));
    if (source->catalog().back().is_locked()) return source->catalog().back().latest_fault;
    if (source->Choices().size() > 1) {
      return InvalidArgument(input_.given() + " holds several histories; choose one:" +
                             backup::ListChoices(source->Choices()));
    }
    for (const backup::Series& series : source->catalog()) {
      for (const std::string& fault : backup::FaultsOfOutline(*source->place(), series)) {
        report->Problem(fault);
      }
    }
    // The later copies of a series are needed only to get past a bad file.
    const backup::Series* finished = nullptr;
    for (const StartingPoint& point : StartingPoints(source->catalog(), query_.since)) {
      if (point.series == finished) continue;
      const Status status = SearchFrom(point, source.get(), search, report);
      if (search->is_done()) break;
      if (status.ok()) {
        finished = point.series;
      } else if (backup::IsFaultOfFile(status)) {
        report->Problem("changes may be missing: " + status.message());
      } else {
        return status;
      }
    }
    return Status::Ok();
  }

  static Status SearchFrom(const StartingPoint& point, ctl::BackupSource* source,
                           ChangeSearch* search, Report* report) {
    RAFTKV_ASSIGN_OR_RETURN(backup::RebuildOptions options, source->NewStateOptions());
    options.on_history = [search](const store::KvStore& state) {
      RAFTKV_RETURN_IF_ERROR(search->Search(state));
      return search->is_done() ? Status(Code::kCancelled, "the search is done") : Status::Ok();
    };
    RAFTKV_ASSIGN_OR_RETURN(
        const auto state,
        backup::RebuiltState::Load(source->place(), point.series, *point.copy, options));
    if (const int64_t compacted = state->state().compact_revision();
        search->reached() != 0 && compacted > search->reached()) {
      report->Problem(fmt::format("the backup lacks the changes of revisions {} to {}",
                                  search->reached() + 1, compacted));
    }
    RAFTKV_RETURN_IF_ERROR(options.on_history(state->state()));
    return state->AdvanceTo({});
  }

  Input input_;
  ChangeQuery query_;
  std::optional<cli::GivenPoint> since_;
  std::optional<cli::GivenPoint> until_;
  ReplayFlags replay_;
};

}  // namespace

std::unique_ptr<Command> MakeChangesCommand(CLI::App* app) {
  return std::make_unique<ChangesCommand>(app);
}

}  // namespace raftkv::tools::dump
