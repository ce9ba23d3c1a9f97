#include "common/cli/help.h"

#include <absl/strings/numbers.h>
#include <absl/strings/str_split.h>
#include <fmt/core.h>

#include <algorithm>
#include <memory>
#include <set>
#include <string_view>
#include <utility>

#include <CLI/CLI.hpp>

#include "common/text.h"

namespace raftkv::cli {
namespace {

constexpr size_t kDescriptionColumn = 30;
constexpr size_t kLineWidth = 100;
// Larger bounds only guard against overflow, and mean nothing to a reader.
constexpr double kLargestBoundShown = 1e8;

struct HelpEntry {
  std::string name;  // as a Topic has it
  std::string term;
  std::string description;
};

// Breaks `text` between words. Each line after the first begins with `indent` spaces; the first is
// taken to begin in that column.
std::string Wrap(const std::string& text, size_t indent) {
  std::string out;
  size_t column = indent;
  const std::vector<std::string> words = absl::StrSplit(text, ' ', absl::SkipEmpty());
  for (const std::string& word : words) {
    if (!out.empty()) {
      const bool fits = column + 1 + word.size() <= kLineWidth;
      out += fits ? " " : "\n" + std::string(indent, ' ');
      column = fits ? column + 1 : indent;
    }
    out += word;
    column += word.size();
  }
  return out;
}

std::string Between(const std::string& text, std::string_view open, char close) {
  const size_t at = text.rfind(open);
  if (at == std::string::npos) return "";
  const size_t begin = at + open.size();
  return text.substr(begin, text.find(close, begin) - begin);
}

// CLI11 tells what its checks allow only in the type's name, such as "UINT:INT in [1 - 9]",
// "TEXT:{a,b}" or "ENUM:value in {a->0,b->1} OR {0,1}". The next three functions read that.

std::string KindOfValue(const std::string& type, const std::string& flag) {
  if (type.contains("DURATION")) return "DURATION";
  const std::string base = type.substr(0, type.find(':'));
  if (base == "ENUM") return "TEXT";
  if (base != "INT" && base != "UINT" && base != "FLOAT") return base;
  return flag.contains("-bytes") ? "BYTES" : "NUMBER";
}

std::string BoundsOf(const std::string& type) {
  const std::vector<std::string> ends = absl::StrSplit(Between(type, " in [", ']'), " - ");
  double low = 0;
  double high = 0;
  const bool is_one_range = ends.size() == 2 && !type.contains(" OR ");
  if (!is_one_range || !absl::SimpleAtod(ends[0], &low) || !absl::SimpleAtod(ends[1], &high)) {
    return "";
  }
  if (high <= kLargestBoundShown) return fmt::format("From {:.10g} to {:.10g}", low, high);
  return low > 1 ? fmt::format("At least {:.10g}", low) : "";
}

std::string ChoicesOf(const std::string& type, const std::string& description) {
  const std::string list = Between(type.substr(0, type.find(" OR ")), "{", '}');
  std::vector<std::string> choices = absl::StrSplit(list, ',', absl::SkipEmpty());
  for (std::string& choice : choices) choice = choice.substr(0, choice.find("->"));
  const auto is_told = [&](const std::string& choice) { return description.contains(choice); };
  return std::ranges::all_of(choices, is_told) ? "" : "One of " + Join(choices, ", ");
}

std::string Naming(const std::string& words, const std::set<CLI::Option*>& options) {
  std::vector<std::string> names;
  names.reserve(options.size());
  for (const CLI::Option* option : options) names.push_back(option->get_name());
  std::ranges::sort(names);
  return names.empty() ? "" : words + " " + Join(names, ", ");
}

HelpEntry EntryOf(const CLI::Option& option, bool as_positional) {
  HelpEntry entry{option.get_name(as_positional), "", option.get_description()};
  entry.term = as_positional ? entry.name : option.get_name(false, /*all_options=*/true);
  const std::string type = option.get_type_name();
  if (!type.empty()) {
    entry.term += " " + KindOfValue(type, entry.name);
    if (!option.get_default_str().empty()) entry.term += "=" + option.get_default_str();
  }
  if (!option.get_envname().empty()) entry.term += " (Env:" + option.get_envname() + ")";
  const std::vector<std::string> notes = {
      ChoicesOf(type, entry.description),
      BoundsOf(type),
      option.get_expected_max() > 1 ? "Takes several values" : "",
      option.get_required() ? "Required" : "",
      Naming("Needs", option.get_needs()),
      Naming("Not with", option.get_excludes())};
  for (const std::string& note : notes) {
    if (!note.empty()) entry.description += (entry.description.empty() ? "" : ". ") + note;
  }
  return entry;
}

std::string LinesOf(const HelpEntry& entry) {
  std::string out = "  " + entry.term;
  if (entry.description.empty()) return out + "\n";
  // Two spaces tell a term from its description.
  out += out.size() + 2 <= kDescriptionColumn ? std::string(kDescriptionColumn - out.size(), ' ')
                                              : "\n" + std::string(kDescriptionColumn, ' ');
  return out + Wrap(entry.description, kDescriptionColumn) + "\n";
}

// Newer versions of CLI11 also list the options that a subcommand passes on to its parent.
std::vector<const CLI::Option*> OwnOptions(const CLI::App& app) {
  std::vector<const CLI::Option*> options = app.get_options();
  for (const CLI::App* above = app.get_parent(); above != nullptr; above = above->get_parent()) {
    for (const CLI::Option* inherited : above->get_options()) std::erase(options, inherited);
  }
  return options;
}

class HelpWriter final : public CLI::FormatterBase {
 public:
  explicit HelpWriter(std::vector<Topic> topics) : topics_(std::move(topics)) {}

  std::string make_help(const CLI::App* app, std::string name,
                        CLI::AppFormatMode /*mode*/) const override {
    std::string usage = "Usage: " + name + " [OPTIONS]";
    std::vector<HelpEntry> positionals;
    std::vector<HelpEntry> flags;
    for (const CLI::Option* option : OwnOptions(*app)) {
      if (option->get_group().empty()) continue;  // hidden
      if (option->nonpositional()) flags.push_back(EntryOf(*option, /*as_positional=*/false));
      if (!option->get_positional()) continue;
      positionals.push_back(EntryOf(*option, /*as_positional=*/true));
      const std::string word =
          positionals.back().name + (option->get_expected_max() > 1 ? "..." : "");
      usage += option->get_required() ? " " + word : " [" + word + "]";
    }
    std::vector<HelpEntry> subcommands;
    for (const CLI::App* each : app->get_subcommands({})) {
      if (each->get_group().empty()) continue;
      subcommands.push_back({each->get_name(), each->get_display_name(/*with_aliases=*/true),
                             each->get_description()});
    }
    if (!subcommands.empty()) usage += " SUBCOMMAND";
    const std::string footer = app->get_footer();
    return Wrap(app->get_description(), 0) + "\n" + usage + "\n" +
           Section("Subcommands", subcommands) + Section("Positionals", positionals) +
           Section("Options", flags) + (footer.empty() ? "" : "\n" + footer + "\n");
  }

 private:
  bool Matches(std::string_view pattern, const std::string& name) const {
    if (!pattern.ends_with('*')) return pattern == name;
    pattern.remove_suffix(1);
    return name.starts_with(pattern) && std::ranges::none_of(topics_, [&](const Topic& topic) {
             return std::ranges::count(topic.names, name) > 0;
           });
  }

  std::string Section(const std::string& heading, std::vector<HelpEntry> left) const {
    if (left.empty()) return "";
    std::string out;
    for (const Topic& topic : topics_) {
      std::string lines;
      for (const std::string& pattern : topic.names) {
        const auto matches = [&](const HelpEntry& entry) { return Matches(pattern, entry.name); };
        for (const HelpEntry& entry : left) lines += matches(entry) ? LinesOf(entry) : "";
        std::erase_if(left, matches);
      }
      if (!lines.empty()) out += "\n " + topic.title + ":\n" + lines;
    }
    if (!out.empty() && !left.empty()) out += "\n Other:\n";
    for (const HelpEntry& entry : left) out += LinesOf(entry);
    return "\n" + heading + ":\n" + out;
  }

  const std::vector<Topic> topics_;
};

}  // namespace

void SetHelp(CLI::App* app, const std::vector<Topic>& topics) {
  app->formatter(std::make_shared<HelpWriter>(topics));
  for (CLI::App* subcommand : app->get_subcommands({})) SetHelp(subcommand);
}

}  // namespace raftkv::cli
