// raftkv-dump replay: the state as of an earlier point, as the directory of a new cluster's node.
#include "datadir/former_clusters.h"
#include "tools/dump/commands/commands.h"
#include "tools/dump/commands/directory_command.h"
#include "tools/dump/commands/left_out.h"
#include "tools/dump/rebuild/out_directory.h"
#include "tools/dump/rebuild/rebuild_flags.h"
#include "tools/support/new_cluster.h"
#include "tools/support/text.h"

namespace raftkv::tools::dump {
namespace {

class ReplayCommand : public DirectoryCommand {
 public:
  explicit ReplayCommand(CLI::App* app)
      : DirectoryCommand(
            app,
            {.name = "replay",
             .description =
                 "Create a data directory for a new cluster, with the state as of a time, a log "
                 "index or a revision (point-in-time recovery). Replays the log on top of the "
                 "stored state, of a backup, or of an empty store if the log begins at index 1",
             .example = "raftkv-dump replay data/n1 --to revision:4711 --out restored \\\n"
                        "    --initial-cluster-token restored-1",
             .shape = Shape::kDocument},
            Live::kRefused, Needs::kNode) {
    flags_.AddTo(this->app(), /*to_is_required=*/true);
    this->app()->add_option("--out", out_, "The data directory to create")->required();
    AddNewClusterOptions(this->app(), &cluster_);
  }

 private:
  Status PrepareOptions() override {
    RAFTKV_RETURN_IF_ERROR(CheckOutDirectory(out_, path()));
    RAFTKV_ASSIGN_OR_RETURN(restore_, NewClusterOptions(cluster_, out_));
    return flags_.Prepare();
  }

  Status RunOn(const NodeDirectory& directory, Report* report) override;
  std::string Text(const RebuiltState& state, const store::AppliedRecord& applied) const;

  RebuildFlags flags_;
  std::string out_;
  NewClusterFlags cluster_;
  store::RestoreOptions restore_;
};

Status ReplayCommand::RunOn(const NodeDirectory& directory, Report* report) {
  // Members that a forced new cluster has left behind may come back.
  RAFTKV_ASSIGN_OR_RETURN(const datadir::FormerClusters former,
                          datadir::ReadFormerClusters(directory.engine()));
  restore_.former_clusters.assign(former.ids.begin(), former.ids.end());
  RAFTKV_RETURN_IF_ERROR(flags_.FindTarget(directory, report));
  RAFTKV_ASSIGN_OR_RETURN(const auto state,
                          RebuiltState::Make(directory, flags_.scratch(), flags_.options()));
  const store::AppliedRecord applied = state->kv().applied();
  RAFTKV_RETURN_IF_ERROR(MakeNewDirectory(out_, [&]() -> Status {
    RAFTKV_ASSIGN_OR_RETURN(const auto source, state->TakeSource());
    return store::RestoreFrom(source.get(), restore_);
  }));
  report->Print(Text(*state, applied),
                Json{{"type", "replayed"},
                     {"out", out_},
                     {"index", applied.position.index.value()},
                     {"term", applied.position.term.value()},
                     {"revision", applied.revision},
                     {"base", state->base()},
                     {"base_index", state->base_position().index.value()},
                     {"base_revision", state->base_revision()},
                     {"replayed", state->replayed()},
                     {"beyond_commit", state->beyond_commit()},
                     {"cluster_id", IdText(restore_.identity.cluster.value())},
                     {"node_id", IdText(restore_.identity.node.value())},
                     {"new_revision", store::RestoredRevision(applied.revision, restore_)}});
  if (flags_.options().target.IsNewest()) {
    ReportLeftOut(directory, applied.position.index, "--to last includes them", report);
  }
  return Status::Ok();
}

std::string ReplayCommand::Text(const RebuiltState& state,
                                const store::AppliedRecord& applied) const {
  std::string text = out_ + ": the state as of index " +
                     std::to_string(applied.position.index.value()) + " term " +
                     std::to_string(applied.position.term.value()) + ", revision " +
                     std::to_string(applied.revision) + "\nbuilt from " + state.base() +
                     " (index " + std::to_string(state.base_position().index.value()) +
                     ", revision " + std::to_string(state.base_revision()) + ") and " +
                     std::to_string(state.replayed()) + " entries of the log";
  if (state.beyond_commit() > 0) {
    text += "; the last " + std::to_string(state.beyond_commit()) +
            " are beyond the commit index on disk: perhaps never acknowledged";
  }
  return text + "\nnode " + IdText(restore_.identity.node.value()) + " of the new cluster " +
         IdText(restore_.identity.cluster.value()) + ", which " +
         WhereItGoesOn(applied.revision, restore_) + "\n" + HowToStart(cluster_, out_);
}

}  // namespace

std::unique_ptr<Command> MakeReplayCommand(CLI::App* app) {
  return std::make_unique<ReplayCommand>(app);
}

}  // namespace raftkv::tools::dump
