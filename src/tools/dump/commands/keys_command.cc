#include <algorithm>
#include <memory>
#include <optional>
#include <vector>

#include "common/formats/base64.h"
#include "common/formats/moment.h"
#include "tools/ctl/printer.h"
#include "tools/dump/commands/commands.h"
#include "tools/dump/commands/directory_command.h"
#include "tools/dump/commands/left_out.h"
#include "tools/dump/read/state_reader.h"
#include "tools/dump/rebuild/timeline.h"
#include "tools/support/progress.h"
#include "tools/support/scratch.h"
#include "tools/support/text.h"

namespace raftkv::tools::dump {
namespace {

StatusOr<int64_t> ChooseRevision(int64_t asked, const store::AppliedRecord& applied,
                                 bool is_replayed) {
  if (asked == 0) return applied.revision;
  if (asked > applied.revision) {
    return Status(Code::kOutOfRange, "the newest revision here is " +
                                         std::to_string(applied.revision) +
                                         (is_replayed ? " (--through last may show newer ones)"
                                                      : " (keys --replay may show newer ones)"));
  }
  if (asked < applied.compact_revision) {
    return Status(
        Code::kOutOfRange,
        "revisions before " + std::to_string(applied.compact_revision) + " have been compacted");
  }
  return asked;
}

void PrintState(const store::AppliedRecord& applied, int64_t revision, uint64_t replayed,
                Report* report) {
  report->Print("state at revision " + std::to_string(revision) + " of " +
                    std::to_string(applied.revision) + ", applied index " +
                    std::to_string(applied.position.index.value()) + " term " +
                    std::to_string(applied.position.term.value()) + ", " +
                    std::to_string(replayed) + " entries replayed",
                Json{{"type", "state"},
                     {"revision", revision},
                     {"store_revision", applied.revision},
                     {"compact_revision", applied.compact_revision},
                     {"applied_index", applied.position.index.value()},
                     {"applied_term", applied.position.term.value()},
                     {"replayed", replayed}});
}

// One version of a key; `values`: with the bytes of its value.
void PrintVersion(const KeyState& state, const char* type, bool values,
                  const decode::Decoder* decoder, Report* report) {
  const store::DataRecord& record = state.record;
  report->Record(
      [&] {
        std::string line = QuoteText(state.key);
        if (record.tombstone) {
          line += " deleted";
        } else if (values) {
          line += " = " + QuoteText(record.value);
        } else {
          line += " (" + std::to_string(record.value.size()) + " bytes)";
        }
        if (!record.tombstone) line += "  create " + std::to_string(record.create_revision);
        line += (record.tombstone ? "  mod " : " mod ") + std::to_string(state.mod.main);
        if (!record.tombstone) line += " version " + std::to_string(record.version);
        if (record.lease != 0) line += " lease " + ctl::LeaseIdText(record.lease);
        if (decoder != nullptr && !record.tombstone) {
          line += IndentedBelow(decoder->Decode(record.value, state.mod.main).Text());
        }
        return line;
      },
      [&] {
        Json json{{"type", type}, {"key", ToBase64(state.key)}};
        if (record.tombstone) {
          json["deleted"] = true;
          json["mod_revision"] = state.mod.main;
          return json;
        }
        if (values) json["value"] = ToBase64(record.value);
        if (decoder) json["decoded"] = decoder->Decode(record.value, state.mod.main).Json();
        json["value_bytes"] = record.value.size();
        json["create_revision"] = record.create_revision;
        json["mod_revision"] = state.mod.main;
        json["version"] = record.version;
        if (record.lease != 0) json["lease"] = record.lease;
        return json;
      });
}

class KeysCommand : public DirectoryCommand {
 public:
  explicit KeysCommand(CLI::App* app)
      : DirectoryCommand(app,
                         {.name = "keys",
                          .description = "List the keys. Writes that were not flushed before a "
                                         "crash are only in the log; add --replay to include them",
                          .example = "raftkv-dump keys data/n1 --replay --prefix config/ --values"},
                         Live::kAllowed) {
    CLI::App* const options = this->app();
    options->add_option("--prefix", prefix_, "Only keys with this prefix");
    options
        ->add_option("--range", range_,
                     "Only keys in this range: give its start and its end, which is not included "
                     "('' for no end)")
        ->expected(2)
        ->excludes("--prefix");
    AddHexInput("Keys on the command line are hexadecimal");
    options->add_flag("--history", history_,
                      "Show every stored version, including deletions, newest first");
    options->add_flag("--values", values_, "Show the bytes of values");
    options->add_option("--limit", limit_, "Maximum number of results");
    options->add_option("--revision,--rev", revision_, "As of this revision (0: the newest)");
    CLI::Option* const at =
        cli::AddAtOption(options, &at_, "As of this point")->excludes("--revision");
    at->description(at->get_description() + ". Implies --replay, except with --live");
    AddReplay();
    AddSalvage();
    AddDecode()->excludes("--values");
  }

 private:
  Status PrepareOptions() override;
  Status RunOn(const NodeDirectory& directory, Report* report) override;
  Status Show(store::Engine* engine, int64_t revision, uint64_t* shown, Report* report) const;

  std::string prefix_;
  std::vector<std::string> range_;  // from, end
  bool history_ = false;
  bool values_ = false;
  std::optional<uint64_t> limit_;
  int64_t revision_ = 0;
  std::optional<cli::GivenPoint> at_;
};

Status KeysCommand::PrepareOptions() {
  if (revision_ < 0) return Status(Code::kInvalidArgument, "--revision can't be negative");
  if (at_) {
    revision_ = at_->revision.value_or(0);
    if (!live()) replay_flags().Imply();
    AimBackupAt({.time_ms = at_->time_ms});
  }
  if (revision_ > 0) AimBackupAt({.revision = revision_});
  RAFTKV_RETURN_IF_ERROR(ApplyHexInput(&prefix_));
  for (std::string& key : range_) RAFTKV_RETURN_IF_ERROR(ApplyHexInput(&key));
  return Status::Ok();
}

Status KeysCommand::RunOn(const NodeDirectory& directory, Report* report) {
  if (at_ && at_->time_ms) {
    RAFTKV_ASSIGN_OR_RETURN(const auto timeline,
                            Timeline::Open(directory, replay_flags().scratch(), "", report));
    RAFTKV_ASSIGN_OR_RETURN(revision_, timeline->RevisionAt(*at_->time_ms));
  }
  store::Engine* const engine = StateOf(directory);
  const RebuiltState* const replayed = replayed_state();
  RAFTKV_ASSIGN_OR_RETURN(const store::AppliedRecord applied, ReadAppliedOrInitial(engine));
  RAFTKV_ASSIGN_OR_RETURN(const int64_t revision,
                          ChooseRevision(revision_, applied, replayed != nullptr));
  store::AppliedRecord state = applied;
  if (input().is_converted()) state.position = {};  // it is that of the scratch directory
  PrintState(state, revision, replayed ? replayed->replayed() : 0, report);
  uint64_t shown = 0;
  RAFTKV_RETURN_IF_ERROR(Show(engine, revision, &shown, report));
  if (revision_ == 0) ReportNotShown(directory, report);
  ReportCount(history_ ? "versions" : "keys", shown, limit_, report);
  return Status::Ok();
}

Status KeysCommand::Show(store::Engine* engine, int64_t revision, uint64_t* shown,
                         Report* report) const {
  const DataRange range = range_.empty() ? DataRange::StartingWith(prefix_)
                                         : DataRange::Between(range_.at(0), range_.at(1));
  Progress progress("reading", history_ ? "versions" : "keys");
  // Called only while there is one more to show.
  const auto show = [&](const KeyState& state) {
    PrintVersion(state, history_ ? "version" : "key", values_, decoder(), report);
    progress.Add();
    return ++*shown != limit_;
  };
  if (limit_ == 0) return Status::Ok();
  const auto damaged = [&](const Status& damage) { report->Problem(damage.message()); };
  if (!history_) return ForEachKey(engine, range, revision, show, damaged);
  return ForEachVersion(
      engine, range,
      [&](const KeyState& state) { return state.mod.main > revision || show(state); }, damaged);
}

}  // namespace

std::unique_ptr<Command> MakeKeysCommand(CLI::App* app) {
  return std::make_unique<KeysCommand>(app);
}

}  // namespace raftkv::tools::dump
