// raftkv-dump usage: which prefixes take the space and the writes.
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <vector>

#include <fmt/core.h>

#include "common/files/keep_inputs.h"
#include "common/formats/base64.h"
#include "common/usage/prefix_tree.h"
#include "tools/dump/commands/commands.h"
#include "tools/dump/commands/directory_command.h"
#include "tools/dump/commands/usage_picture.h"
#include "tools/dump/read/state_reader.h"
#include "tools/support/progress.h"
#include "tools/support/text.h"
#include "tools/support/usage_text.h"

namespace raftkv::tools::dump {
namespace {

Json UsageJson(const PrefixUsage& node) {
  Json parts = Json::array();
  for (const PrefixUsage& part : node.parts) parts.push_back(UsageJson(part));
  return {{"prefix", ToBase64(node.prefix)},
          {"prefix_text", KeyLabel(node.prefix)},
          {"keys", node.usage.keys},
          {"live_bytes", node.usage.live_bytes},
          {"history_bytes", node.usage.history_bytes},
          {"writes", node.usage.writes},
          {"parts", parts}};
}

class UsageCommand : public DirectoryCommand {
 public:
  explicit UsageCommand(CLI::App* parent)
      : DirectoryCommand(
            parent,
            {.name = "usage",
             .description = "Show which prefixes use the most space, and which get the most writes",
             .example = "raftkv-dump usage data/n1 --picture usage.svg",
             .shape = Shape::kDocument},
            Live::kAllowed) {
    AddReplay();
    app()->add_option("--prefix", options_.prefix, "Only keys with this prefix");
    app()
        ->add_option("--separator", options_.separator,
                     "The separator at which keys are split into prefixes")
        ->capture_default_str();
    app()
        ->add_option("--depth", options_.depth, "How many levels of prefixes to show")
        ->check(CLI::Range(1, 20))
        ->capture_default_str();
    app()
        ->add_option(
            "--top", options_.top,
            "How many of the largest and of the most written prefixes to show under each prefix")
        ->check(CLI::Range(1, 10'000))
        ->capture_default_str();
    app()->add_option("--picture", picture_, "Also draw the result, in this SVG file");
  }

 private:
  Status PrepareOptions() override {
    if (options_.separator.empty()) return InvalidArgument("--separator must not be empty");
    // No directory that is read has pictures of its own, but the name may be a link.
    std::error_code error;
    if (!std::filesystem::is_directory(input().given(), error) ||
        std::filesystem::canonical(picture_, error).extension() != ".svg") {
      RAFTKV_RETURN_IF_ERROR(CheckKeepsInputs("--picture", picture_, {input().given()}));
    }
    if (picture_.empty() || picture_.ends_with(".svg")) return Status::Ok();
    return InvalidArgument("--picture writes SVG; choose a name that ends with .svg");
  }

  StatusOr<PrefixUsage> AddUp(store::Engine* engine, int64_t compact_revision) {
    PrefixTree tree(options_);
    Progress progress("adding up", "versions");
    std::string key;
    Usage usage;
    const auto add = [&](const KeyState& version) {
      const bool is_newest = version.key != key;
      if (is_newest && !key.empty()) tree.Add(key, std::exchange(usage, {}));
      key = version.key;
      const bool is_live = is_newest && !version.record.tombstone;
      usage.keys += is_live ? 1 : 0;
      (is_live ? usage.live_bytes : usage.history_bytes) +=
          key.size() + version.record.value.size();
      usage.writes += version.mod.main > compact_revision ? 1 : 0;
      progress.Add();
      return true;
    };
    RAFTKV_RETURN_IF_ERROR(
        ForEachVersion(engine, DataRange::StartingWith(options_.prefix), add,
                       [this](const Status& damage) { damage_.push_back(damage); }));
    if (!key.empty()) tree.Add(key, usage);
    return tree.Finish();
  }

  Status RunOn(const NodeDirectory& directory, Report* report) override {
    RAFTKV_ASSIGN_OR_RETURN(const store::AppliedRecord applied,
                            ReadAppliedOrInitial(StateOf(directory)));
    RAFTKV_ASSIGN_OR_RETURN(const PrefixUsage all,
                            AddUp(StateOf(directory), applied.compact_revision));
    const std::string revisions = fmt::format(
        "revisions {} to {}", std::max<int64_t>(applied.compact_revision, 1), applied.revision);
    if (!picture_.empty()) {
      std::ofstream file(picture_);
      file << UsagePicture(all, input().given() + ", " + revisions) << std::flush;
      if (!file) return SystemError("write " + picture_);
    }
    const std::string text = revisions + "\n" + UsageTable(all);
    Json json{{"type", "usage"},
              {"revision", applied.revision},
              {"compact_revision", applied.compact_revision}};
    json.update(UsageJson(all));
    report->Print(text, json);
    for (const Status& damage : damage_) report->Problem(damage.message());
    ReportNotShown(directory, report);
    return Status::Ok();
  }

  PrefixTree::Options options_;
  std::string picture_;
  std::vector<Status> damage_;
};

}  // namespace

std::unique_ptr<Command> MakeUsageCommand(CLI::App* app) {
  return std::make_unique<UsageCommand>(app);
}

}  // namespace raftkv::tools::dump
