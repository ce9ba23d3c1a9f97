// raftkv-dump verify: checks that everything in a stopped node's directory is as it was written.
#include <filesystem>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "datadir/start_record.h"
#include "tools/dump/commands/commands.h"
#include "tools/dump/read/directory.h"
#include "tools/dump/read/start_outlook.h"
#include "tools/dump/verify/findings.h"
#include "tools/dump/verify/steps.h"
#include "tools/dump/verify/verify_files.h"
#include "tools/dump/verify/verify_kv.h"
#include "tools/dump/verify/verify_log.h"
#include "tools/dump/verify/verify_replay.h"
#include "tools/dump/verify/verify_tables.h"
#include "tools/support/scratch.h"

namespace raftkv::tools::dump {
namespace {

namespace fs = std::filesystem;

// A small block cache is enough, since each block is read once.
constexpr uint64_t kCacheBytes = 16 << 20;

// Reads with RocksDB in child processes, so this process must have opened no database.
class Verifier {
 public:
  // `scratch` is null without --deep.
  Verifier(std::string path, uint64_t shown_max, const ScratchDirectory* scratch, Report* report)
      : path_(std::move(path)),
        shown_max_(shown_max),
        scratch_(scratch),
        report_(report),
        show_([report](const Json& record) { ShowFinding(record, report); }),
        findings_(shown_max, show_) {}

  Status Run() {
    RAFTKV_RETURN_IF_ERROR(NodeDirectory::CheckNotRunning(path_));
    RAFTKV_ASSIGN_OR_RETURN(const bool has_database, HasDatabase());
    if (has_database) {
      files_ = VerifyFiles(path_, &findings_);
      if (files_.may_open) RAFTKV_RETURN_IF_ERROR(RunSteps(DatabaseSteps(), shown_max_, show_));
      if (deep()) RAFTKV_RETURN_IF_ERROR(VerifyTables(db_path(), &findings_));
    }
    // A node that started meanwhile may have changed what was being read.
    RAFTKV_RETURN_IF_ERROR(NodeDirectory::CheckNotRunning(path_));
    End(deep());
    return Status::Ok();
  }

  // For a directory that was just converted, whose files and log say nothing about the input.
  Status RunOnState() {
    const auto verify = [this](Findings* findings) {
      if (!Open(findings)) return false;
      VerifyKv(engine_.get(), findings);
      return true;
    };
    RAFTKV_RETURN_IF_ERROR(RunSteps({{"reading the applied state", verify}}, shown_max_, show_));
    End(/*saw_all=*/true);
    return Status::Ok();
  }

 private:
  bool deep() const { return scratch_ != nullptr; }
  std::string db_path() const { return path_ + "/db"; }

  // False, and a finding, when it was deleted. kNotFound when the directory is no node's.
  StatusOr<bool> HasDatabase() {
    std::error_code error;
    if (!fs::is_directory(path_, error)) {
      return Status(Code::kNotFound, path_ + " is not a directory");
    }
    if (fs::is_directory(db_path(), error)) return true;
    if (!datadir::HasHeldMember(path_)) {
      return Status(Code::kNotFound,
                    path_ + " has no db (give the node's --data-dir; this is not one)");
    }
    findings_.Damage("files", {.file = "db"},
                     "the directory has belonged to a node, but its database is gone",
                     "its log and vote are lost, and a start refuses: an empty node under the "
                     "same identity could lose acknowledged writes");
    return false;
  }

  std::vector<Step> DatabaseSteps() {
    std::vector<Step> steps{{"opening the database", [this](auto* found) { return Open(found); }}};
    const auto add = [&](std::string name, std::function<void(Findings*)> work) {
      steps.push_back({std::move(name), [this, work](Findings* findings) {
                         // A new child, after a crash, opens it again.
                         if (!engine_ && !Open(findings)) return false;
                         work(findings);
                         return true;
                       }});
    };
    add("reading the log", [this](auto* found) { VerifyLog(engine_.get(), found); });
    add("looking at unused tables",
        [this](auto* found) { VerifyUnusedTables(engine_.get(), db_path(), found); });
    add("reading the applied state", [this](auto* found) { VerifyKv(engine_.get(), found); });
    if (files_.wal_is_whole) add("checking as a start does", [this](auto* found) { Start(found); });
    if (deep()) {
      add("making the state from the log",
          [this](auto* found) { VerifyReplay(engine_.get(), *scratch_, found); });
    }
    return steps;
  }

  // In a child.
  bool Open(Findings* findings) {
    store::EngineOptions options;
    options.path = db_path();
    options.wal_recovery = files_.recovery;
    options.block_cache_bytes = kCacheBytes;
    StatusOr<std::unique_ptr<store::Engine>> engine = store::Engine::OpenReadOnly(options);
    if (!engine.ok()) {
      findings->Damage("database", {.file = "db"}, engine.status().message(),
                       "a start refuses; log and state could not be checked");
      return false;
    }
    engine_ = *std::move(engine);
    return true;
  }

  void Start(Findings* findings) {
    const StatusOr<datadir::Recovered> outlook = ForeseeStart(path_, engine_.get());
    const Status status = outlook.status();
    if (status.code() == Code::kFailedPrecondition) {
      findings->Note("start", {}, "a start refuses: " + status.message());
    } else if (!status.ok()) {
      findings->Damage("start", {}, status.message(), "a start refuses");
    } else {
      ComparePromises(outlook->verdict, findings);
    }
    const bool has_fence = outlook.ok() && outlook->found_fence;
    findings->Done("start", has_fence ? "what a start checks of log, state and fence"
                                      : "what a start checks of log and state");
  }

  static void ComparePromises(const wal::StartVerdict& verdict, Findings* findings) {
    const Place place{.file = wal::kFenceFile};
    if (verdict.forgot_vote) {
      findings->Note("start", place,
                     "the database does not know of term " +
                         std::to_string(verdict.hard_state.term.value()) +
                         " and the vote in it, the fence does",
                     "a crash between the two leaves that; a start takes them from the fence");
    }
    if (verdict.lost.empty()) return;
    findings->Problem({"start", place, verdict.lost,
                       "a node starts on it, but can't be elected, and votes for nobody who lacks "
                       "these entries, until it has fetched them from the other members",
                       "let it fetch them, or replace it; if no other member is left, restore a "
                       "backup, or raftkv-dump salvage makes a new cluster of what is here"});
  }

  void End(bool saw_all) {
    const size_t problems = report_->problems();
    report_->Print(problems == 0 ? std::string(saw_all ? "whole: no problems"
                                                       : "no problems (--deep looks closer)")
                                 : std::to_string(problems) + " problem(s)",
                   Json{{"type", "end"}, {"deep", deep()}, {"problems", problems}});
  }

  const std::string path_;
  const uint64_t shown_max_;
  const ScratchDirectory* const scratch_;
  Report* const report_;
  const Findings::Sink show_;
  Findings findings_;
  FilesVerified files_;
  std::unique_ptr<store::Engine> engine_;  // in a child only
};

class VerifyCommand : public Command {
 public:
  explicit VerifyCommand(CLI::App* parent)
      : Command(parent, {.name = "verify",
                         .description = "Check that the files, the Raft log and the applied state "
                                        "are intact, and consistent with each other",
                         .example = "raftkv-dump verify data/n1 --deep"}) {
    AddInput(&input_);
    ConvertIn(&scratch_parent_);
    app()->add_flag(
        "--deep,--replay", deep_,
        "Also read every block of every table. If the log still begins at index 1, also rebuild "
        "the state from it in a temporary directory, and compare that with the stored state");
    app()
        ->add_option("--limit", shown_max_,
                     "Maximum number of problems to show for each check (0: all)")
        ->capture_default_str();
    app()->add_option("--scratch-dir", scratch_parent_,
                      "Where --deep rebuilds the state (default: $TMPDIR or /tmp)");
  }

 private:
  Status Prepare() override {
    if (input_.is_backup()) {
      return InvalidArgument(
          "this would check only one state of a continuous backup; 'raftkvctl backup verify' "
          "checks all its files");
    }
    if (!deep_) return Status::Ok();
    RAFTKV_ASSIGN_OR_RETURN(scratch_, ScratchDirectory::Make(scratch_parent_));
    return Status::Ok();
  }

  Status Run(Report* report) override {
    if (input_.is_converted()) {
      Json source{{"type", "source"}};
      source.update(input_.source());
      report->Print("read and checked: " + input_.SourceText(), source);
    }
    Verifier verifier(input_.directory(), shown_max_, scratch_.get(), report);
    return input_.is_converted() ? verifier.RunOnState() : verifier.Run();
  }

  Input input_;
  bool deep_ = false;
  std::string scratch_parent_;
  uint64_t shown_max_ = 20;
  std::unique_ptr<ScratchDirectory> scratch_;
};

}  // namespace

std::unique_ptr<Command> MakeVerifyCommand(CLI::App* app) {
  return std::make_unique<VerifyCommand>(app);
}

}  // namespace raftkv::tools::dump
