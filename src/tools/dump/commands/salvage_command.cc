// raftkv-dump salvage: what can still be proven of a damaged directory, as the directory of a new
// cluster's node.
#include <set>

#include "datadir/former_clusters.h"
#include "store/engine/engine_options.h"
#include "tools/dump/commands/commands.h"
#include "tools/dump/read/directory.h"
#include "tools/dump/rebuild/out_directory.h"
#include "tools/dump/salvage/salvage_state.h"
#include "tools/support/new_cluster.h"
#include "tools/support/text.h"
#include "wal/keys.h"

namespace raftkv::tools::dump {
namespace {

// Returns the clusters that the member has left by force, if their record is intact.
std::set<ClusterId> FormerClustersIn(const SalvagedDatabase& database) {
  std::string record;
  rocksdb::ColumnFamilyHandle* const meta = database.family(store::kRaftMetaFamily);
  if (meta == nullptr || !database.db()->Get({}, meta, wal::kFormerClustersKey, &record).ok())
    return {};
  const StatusOr<datadir::FormerClusters> former = datadir::DecodeFormerClusters(record);
  return former.ok() ? former->ids : std::set<ClusterId>();
}

class SalvageCommand : public Command {
 public:
  explicit SalvageCommand(CLI::App* app)
      : Command(app, {.name = "salvage",
                      .description =
                          "Make a new directory, for a new cluster, of what can be proven intact "
                          "in a damaged one, and say what is lost. Exit code 1 when anything is. "
                          "Restore a backup, or let the node join anew, where that is possible",
                      .example = "raftkv-dump salvage data/n1 --out salvaged "
                                 "--initial-cluster-token salvaged-1"}) {
    AddDirectory(&path_);
    CLI::App* const options = this->app();
    options->add_option("--out", out_, "The directory to make")->required();
    AddNewClusterOptions(options, &cluster_);
    options->add_option("--scratch-dir", scratch_dir_,
                        "Where to work (default: $TMPDIR or /tmp; on the file system of DIR it "
                        "needs less space)");
  }

 private:
  Status Prepare() override {
    RAFTKV_RETURN_IF_ERROR(CheckOutDirectory(out_, path_));
    RAFTKV_ASSIGN_OR_RETURN(restore_, NewClusterOptions(cluster_, out_));
    RAFTKV_ASSIGN_OR_RETURN(scratch_, ScratchDirectory::Make(scratch_dir_));
    return Status::Ok();
  }

  Status Run(Report* report) override;
  // Of the listed tables; of all, where the unlisted ones tell more.
  Status MakeState(const std::string& db_path, const TableList& tables);
  void ReportTables(const TableList& tables, Report* report) const;
  void ReportBlobFiles(const TableList& tables, Report* report) const;
  void ReportResult(const SalvagedState& state, Report* report) const;

  std::string path_;
  std::string out_;
  std::string scratch_dir_;
  NewClusterFlags cluster_;
  store::RestoreOptions restore_;
  std::unique_ptr<ScratchDirectory> scratch_;
  std::unique_ptr<SalvagedDatabase> database_;
  std::unique_ptr<SalvagedState> state_;
};

Status SalvageCommand::Run(Report* report) {
  RAFTKV_RETURN_IF_ERROR(NodeDirectory::CheckNotRunning(path_));
  const std::string db_path = path_ + "/db";
  RAFTKV_ASSIGN_OR_RETURN(const TableList tables, ReadTableList(db_path, *scratch_));
  ReportTables(tables, report);
  ReportBlobFiles(tables, report);
  RAFTKV_RETURN_IF_ERROR(MakeState(db_path, tables));
  for (const ClusterId id : FormerClustersIn(*database_)) restore_.former_clusters.push_back(id);
  RAFTKV_RETURN_IF_ERROR(MakeNewDirectory(out_, [&]() -> Status {
    RAFTKV_ASSIGN_OR_RETURN(const auto source, state_->TakeSource());
    return store::RestoreFrom(source.get(), restore_).status();
  }));
  ReportResult(*state_, report);
  for (const Loss& loss : state_->losses()) report->Problem(loss.what, loss.fields);
  return NodeDirectory::CheckNotRunning(path_);
}

Status SalvageCommand::MakeState(const std::string& db_path, const TableList& tables) {
  const auto make = [&](const TableList& from) -> Status {
    RAFTKV_ASSIGN_OR_RETURN(database_, SalvagedDatabase::Make(db_path, from, *scratch_));
    RAFTKV_ASSIGN_OR_RETURN(state_, SalvagedState::Make(*database_, from, *scratch_));
    return Status::Ok();
  };
  if (tables.unlisted.empty()) return make(tables);
  TableList all = tables;
  all.DistrustManifest();
  RAFTKV_ASSIGN_OR_RETURN(database_, SalvagedDatabase::Make(db_path, all, *scratch_));
  RAFTKV_ASSIGN_OR_RETURN(const Extent extent, ExtentOf(*database_, all));
  database_.reset();
  RAFTKV_RETURN_IF_ERROR(make(tables));
  if (state_->Covers(extent)) return Status::Ok();
  state_.reset();
  database_.reset();
  return make(all);
}

void SalvageCommand::ReportTables(const TableList& tables, Report* report) const {
  if (!tables.note.empty()) {
    report->Print(tables.note, Json{{"type", "note"}, {"what", tables.note}});
  }
  for (const SstFile& table : tables.files) {
    if (table.status.ok()) continue;
    std::string what = table.bytes > 0 ? "damaged: " + table.status.message() : "missing";
    if (!tables.Counts(table)) what = "not in use: a crash left it";
    report->Print(
        table.name + (table.family.empty() ? "" : " (" + table.family + ")") + ": " + what,
        Json{{"type", "table"}, {"file", table.name}, {"family", table.family}, {"state", what}});
  }
}

void SalvageCommand::ReportBlobFiles(const TableList& tables, Report* report) const {
  for (const BlobFile& file : tables.blob_files) {
    if (file.status.ok() || (!file.listed && tables.unreliable.empty())) continue;
    const std::string what =
        file.bytes > 0 ? "damaged: " + file.status.message() : std::string("missing");
    report->Print(file.name + ": " + what,
                  Json{{"type", "blob_file"}, {"file", file.name}, {"state", what}});
  }
}

void SalvageCommand::ReportResult(const SalvagedState& state, Report* report) const {
  const store::AppliedRecord& applied = state.applied();
  report->Record(
      [&] {
        std::string text = out_ + ": " + std::to_string(state.keys()) + " keys, ";
        if (state.proven()) {
          text += "the state as of index " + std::to_string(applied.position.index.value()) +
                  " term " + std::to_string(applied.position.term.value()) + ", revision " +
                  std::to_string(applied.revision) + ", from " + state.BaseText() + ", and " +
                  std::to_string(state.replayed()) + " entries of the log";
        } else {
          text += "of " + state.BaseText() + ", up to revision " +
                  std::to_string(applied.revision) + ": no state that ever was";
        }
        return text + "\nnode " + IdText(restore_.identity.node.value()) + " of the new cluster " +
               IdText(restore_.identity.cluster.value()) + ", which " +
               WhereItGoesOn(applied.revision, restore_) + "\n" + HowToStart(cluster_, out_);
      },
      [&] {
        return Json{{"type", "salvaged"},
                    {"out", out_},
                    {"keys", state.keys()},
                    {"proven", state.proven()},
                    {"base", state.BaseText()},
                    {"index", applied.position.index.value()},
                    {"term", applied.position.term.value()},
                    {"revision", applied.revision},
                    {"replayed", state.replayed()},
                    {"cluster_id", IdText(restore_.identity.cluster.value())},
                    {"node_id", IdText(restore_.identity.node.value())},
                    {"new_revision", store::RestoredRevision(applied.revision, restore_)}};
      });
}

}  // namespace

std::unique_ptr<Command> MakeSalvageCommand(CLI::App* app) {
  return std::make_unique<SalvageCommand>(app);
}

}  // namespace raftkv::tools::dump
