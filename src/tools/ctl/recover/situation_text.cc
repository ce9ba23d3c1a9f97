#include "tools/ctl/recover/situation_text.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>
#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <set>
#include <vector>

#include "common/formats/moment.h"
#include "common/formats/terminal.h"

namespace raftkv::tools::ctl {
namespace {

using raftkvpb::Situation;
using SituationRow = std::array<std::string, 6>;

std::string AlignColumns(const std::vector<SituationRow>& rows) {
  std::array<size_t, 6> widths{};
  for (const SituationRow& row : rows) {
    for (size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], row[i].size());
  }
  std::string text;
  for (const SituationRow& row : rows) {
    std::string line;
    for (size_t i = 0; i < row.size(); ++i)
      line += fmt::format("{:<{}}  ", row[i].empty() ? "-" : row[i], widths[i]);
    text += EscapeControls(line.substr(0, line.find_last_not_of(' ') + 1)) + "\n";
  }
  return text;
}

std::string StateText(const Situation::Node& node) {
  return absl::AsciiStrToLower(
      absl::StrReplaceAll(Situation::Node::State_Name(node.state()), {{"STATE_", ""}, {"_", " "}}));
}

std::string RevisionOrNothing(int64_t revision) {
  return revision == 0 ? "" : std::to_string(revision);
}
std::string MomentOrNothing(int64_t time_ms) { return time_ms == 0 ? "" : FormatMoment(time_ms); }

}  // namespace

std::string DescribeSituation(const Situation& situation) {
  std::vector<SituationRow> rows{{"NODE", "AT", "STATE", "HISTORY", "REVISION", "AS OF"}};
  for (const Situation::Node& node : situation.nodes()) {
    rows.push_back({node.name(), node.peer_url(), StateText(node), node.history(),
                    RevisionOrNothing(node.revision()), MomentOrNothing(node.last_write_ms())});
  }
  const std::string& place = situation.backup_place();
  for (const Situation::Backup& backup : situation.backups()) {
    rows.push_back({"backup", place, "", backup.history(), RevisionOrNothing(backup.revision()),
                    MomentOrNothing(backup.time_ms())});
  }
  if (!situation.backup_error().empty()) rows.push_back({"backup", place, "can't be read"});
  std::string text = AlignColumns(rows) + "\n";
  std::set<std::string> told{""};
  for (const Situation::Node& node : situation.nodes()) {
    if (!told.insert(node.detail()).second) continue;
    text += EscapeControls((node.name().empty() ? "" : node.name() + ": ") + node.detail()) + "\n";
  }
  if (!situation.backup_error().empty())
    text += EscapeControls("backup: " + situation.backup_error()) + "\n";
  return text + (told.size() > 1 ? "\n" : "") + EscapeControls(situation.summary()) + "\n";
}

std::string DescribeEffects(const Situation::Choice& choice, const std::string& indent) {
  std::string text;
  for (const std::string& effect : choice.effects()) text += indent + EscapeControls(effect) + "\n";
  for (const std::string& command : choice.list_lost_writes())
    text += indent + "To list those writes: " + EscapeControls(command) + "\n";
  return text;
}

std::string DescribeChoices(const Situation& situation) {
  std::string text;
  for (const Situation::Choice& choice : situation.choices()) {
    text += "\n" + EscapeControls(choice.name() + ": " + choice.title()) +
            (choice.is_default() ? " (the default)" : "") + "\n" + DescribeEffects(choice, "    ");
  }
  return text;
}

nlohmann::ordered_json SituationAsJson(const Situation& situation) {
  using Json = nlohmann::ordered_json;
  const auto list = [](const auto& texts) {
    return std::vector<std::string>(texts.begin(), texts.end());
  };
  Json json{{"summary", situation.summary()},
            {"whole", situation.is_whole()},
            {"nodes", Json::array()},
            {"backups", Json::array()},
            {"choices", Json::array()}};
  for (const Situation::Node& node : situation.nodes()) {
    json["nodes"].push_back({{"name", node.name()},
                             {"peer_url", node.peer_url()},
                             {"state", StateText(node)},
                             {"history", node.history()},
                             {"revision", node.revision()},
                             {"time_ms", node.last_write_ms()},
                             {"last_index", node.last_index()},
                             {"detail", node.detail()}});
  }
  for (const Situation::Backup& backup : situation.backups()) {
    json["backups"].push_back({{"place", situation.backup_place()},
                               {"series", backup.series()},
                               {"history", backup.history()},
                               {"revision", backup.revision()},
                               {"time_ms", backup.time_ms()}});
  }
  if (!situation.backup_error().empty()) json["backup_error"] = situation.backup_error();
  for (const Situation::Choice& choice : situation.choices()) {
    json["choices"].push_back({{"name", choice.name()},
                               {"title", choice.title()},
                               {"default", choice.is_default()},
                               {"effects", list(choice.effects())},
                               {"list_lost_writes", list(choice.list_lost_writes())}});
  }
  return json;
}

}  // namespace raftkv::tools::ctl
