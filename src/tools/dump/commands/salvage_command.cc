// raftkv-dump salvage: all that is readable of damaged files, as a new node's directory or a snapshot.
#include <filesystem>
#include <future>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/core.h>

#include "etcd/export.h"

#include "tools/dump/commands/commands.h"

#include "tools/dump/rebuild/out_directory.h"
#include "tools/dump/rebuild/rebuild.h"
#include "tools/salvage/salvage.h"
#include "tools/support/new_cluster.h"
#include "tools/support/output_file.h"
#include "tools/support/progress.h"
#include "tools/support/text.h"

namespace raftkv::tools::dump {
namespace {

class SalvageCommand : public Command {
 public:
  explicit SalvageCommand(CLI::App* app)
      : Command(
            app,
            {.name = "salvage",
             .description = "Recover whatever is readable in damaged files of raftkv or etcd, into "
                            "a data directory or a snapshot for a new cluster. Lists what is "
                            "missing or in doubt, and exits with 1 if anything is. If the cluster "
                            "still works, use 'raftkvctl member heal' instead",
             .example =
                 "raftkv-dump salvage data/n1 --out salvaged --initial-cluster-token salvaged-1"}) {
    CLI::App* const options = this->app();
    options
        ->add_option("dir", path_, "The --data-dir of a node or of etcd, or a snapshot of either")
        ->required();
    options->add_option("--out", out_, "The data directory to create");
    options->add_option("--out-snapshot", out_snapshot_,
                        "The snapshot file to create, which both etcd and raftkv can restore");
    AddFillFrom();
    AddBackupChoice();
    AddNewClusterOptions(options, &cluster_);
    options->add_option("--scratch-dir", scratch_dir_,
                        "Directory for temporary files (default: $TMPDIR or /tmp); they need about "
                        "twice the size of the data");
  }

 private:
  Status Prepare() override;
  Status Run(Report* report) override;
  // Returns the number of keys.
  StatusOr<uint64_t> WriteDirectory(Draft* draft) const;
  Status WriteSnapshot() const;
  void ReportResult(const Salvaged& salvaged, const store::AppliedRecord& applied, uint64_t keys,
                    Report* report) const;

  // A snapshot is made from a restored directory, so that it can't pass for a backup of the old cluster.
  std::string directory() const { return out_.empty() ? scratch_->path() + "/out" : out_; }

  std::string path_;
  std::vector<std::string> paths_;
  std::string out_;
  std::string out_snapshot_;
  std::string scratch_dir_;
  NewClusterFlags cluster_;
  store::RestoreOptions restore_;
  std::unique_ptr<ScratchDirectory> scratch_;
};

Status SalvageCommand::Prepare() {
  if (out_.empty() && out_snapshot_.empty())
    return InvalidArgument("--out is required, or --out-snapshot");
  std::error_code error;
  if (std::filesystem::exists(std::filesystem::symlink_status(out_snapshot_, error))) {
    return InvalidArgument(out_snapshot_ + " exists: --out-snapshot takes a new file");
  }
  paths_ = fill_from();
  paths_.insert(paths_.begin(), path_);
  for (const std::string& path : paths_) {
    for (const std::string& out : {out_, out_snapshot_}) {
      if (!out.empty()) RAFTKV_RETURN_IF_ERROR(CheckOutDirectory(out, NodeDirectoryIn(path)));
    }
  }
  RAFTKV_ASSIGN_OR_RETURN(scratch_, ScratchDirectory::Make(scratch_dir_));
  RAFTKV_ASSIGN_OR_RETURN(restore_, NewClusterOptions(cluster_, directory()));
  return Status::Ok();
}

Status SalvageCommand::Run(Report* report) {
  RAFTKV_ASSIGN_OR_RETURN(
      const Salvaged salvaged,
      Salvage({paths_, backup_choice(), scratch_->path(), Purpose::kServing, cluster_.drop_auth}));
  const store::AppliedRecord applied = salvaged.draft->kv()->applied();
  restore_.former_clusters = salvaged.former_clusters;
  RAFTKV_ASSIGN_OR_RETURN(const uint64_t keys, WriteDirectory(salvaged.draft.get()));
  RAFTKV_RETURN_IF_ERROR(ReportLosses(salvaged.draft->losses.path(), "", report));
  if (!out_snapshot_.empty()) RAFTKV_RETURN_IF_ERROR(WriteSnapshot());
  ReportResult(salvaged, applied, keys, report);
  return Status::Ok();
}

StatusOr<uint64_t> SalvageCommand::WriteDirectory(Draft* draft) const {
  Progress progress("writing the new directory", Progress::kBytes);
  RAFTKV_ASSIGN_OR_RETURN(const auto source, draft->ToSnapshot());
  source->UseDigest(store::DigestKind::kQuick);
  uint64_t keys = 0;
  const auto fill = [&](store::SnapshotSink* sink) -> Status {
    sink->ExpectDigest(store::DigestKind::kQuick);
    std::string next;
    RAFTKV_RETURN_IF_ERROR(source->Next(&next).status());
    for (std::string chunk; !sink->has_trailer(); progress.Add(chunk.size())) {
      // A second thread reads the next chunk meanwhile.
      chunk.swap(next);
      auto read = std::async(std::launch::async, [&] { return source->Next(&next).status(); });
      RAFTKV_RETURN_IF_ERROR(sink->Add(chunk));
      RAFTKV_RETURN_IF_ERROR(read.get());
    }
    keys = sink->check().keys();
    return Status::Ok();
  };
  RAFTKV_RETURN_IF_ERROR(MakeNewDirectory(
      directory(), [&] { return store::RestoreChunks(source->header().applied, restore_, fill); }));
  return keys;
}

Status SalvageCommand::WriteSnapshot() const {
  Progress progress("writing the snapshot", Progress::kBytes);
  RAFTKV_ASSIGN_OR_RETURN(const auto engine,
                          store::Engine::OpenReadOnly(ScratchEngineOptions(restore_.engine.path)));
  return WriteOutputFile(out_snapshot_, [&](NewFile* file) {
    const auto write = [&](std::string_view piece) {
      progress.Add(piece.size());
      return file->Write(piece);
    };
    return etcd::Export(engine.get(), write, nullptr,
                        {.has_disk_for = [](uint64_t) { return true; }});
  });
}

void SalvageCommand::ReportResult(const Salvaged& salvaged, const store::AppliedRecord& applied,
                                  uint64_t keys, Report* report) const {
  const std::string cluster = IdText(restore_.identity.cluster.value());
  const std::string node = IdText(restore_.identity.node.value());
  const int64_t new_revision = store::RestoredRevision(applied.revision, restore_);
  std::string text = fmt::format(
      "{}: {} keys, {} index {} term {}, revision {}, from {}, and {} entries of the log",
      out_.empty() ? out_snapshot_ : out_, keys, salvaged.is_proven ? "the state as of" : "up to",
      applied.position.index.value(), applied.position.term.value(), applied.revision,
      salvaged.base, salvaged.replayed);
  if (!salvaged.is_proven) text += ": no state that ever was, because of the problems above";
  if (salvaged.is_proven && report->problems() > 0)
    text += ". Later writes may be missing, as the problems above say";
  Json json{{"type", "salvaged"},
            {"out", out_},
            {"keys", keys},
            {"proven", salvaged.is_proven},
            {"base", salvaged.base},
            {"index", applied.position.index.value()},
            {"term", applied.position.term.value()},
            {"revision", applied.revision},
            {"replayed", salvaged.replayed},
            {"cluster_id", cluster},
            {"node_id", node},
            {"new_revision", new_revision}};
  if (!out_snapshot_.empty()) {
    json["snapshot"] = out_snapshot_;
    text += fmt::format(
        "\nthe snapshot is at revision {}; give it to 'etcdutl snapshot restore' or 'raftkvctl "
        "snapshot restore' on each member",
        new_revision);
  }
  if (!out_.empty()) {
    text += fmt::format("\nnode {} of the new cluster {}, which {}\n{}", node, cluster,
                        WhereItGoesOn(applied.revision, restore_), HowToStart(cluster_, out_));
  }
  report->Print(text, json);
}

}  // namespace

std::unique_ptr<Command> MakeSalvageCommand(CLI::App* app) {
  return std::make_unique<SalvageCommand>(app);
}

}  // namespace raftkv::tools::dump
