#include "common/cli/parse.h"

#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <string>
#include <string_view>

#include <CLI/CLI.hpp>

#include "common/cli/nearest.h"
#include "common/text.h"

namespace raftkv::cli {
namespace {

using Words = std::vector<std::string>;

struct Mistake {
  const CLI::App* command;  // whose help is of use
  std::string message;
};

// Returns a text such as "raftkvctl member add".
std::string FullName(const CLI::App* command) {
  const CLI::App* const parent = command->get_parent();
  return (parent == nullptr ? "" : FullName(parent) + " ") + command->get_name();
}

// Returns the subcommand of `command` that the command line names, or null.
const CLI::App* ChosenIn(const CLI::App* command) {
  const std::vector<CLI::App*> chosen = command->get_subcommands();
  return chosen.empty() ? nullptr : chosen.front();
}

Words SubcommandNames(const CLI::App* command) {
  Words names;
  for (const CLI::App* each : command->get_subcommands({})) {
    if (!each->get_group().empty()) names.push_back(each->get_name());
  }
  return names;
}

// Returns the long flags, without dashes, that may follow `command`.
Words FlagNames(const CLI::App* command) {
  Words names;
  for (const CLI::Option* option : command->get_options()) {
    if (option->get_group().empty()) continue;
    for (const std::string& name : option->get_lnames()) names.push_back(name);
  }
  if (command->get_parent() != nullptr && command->get_fallthrough()) {
    for (const std::string& name : FlagNames(command->get_parent())) names.push_back(name);
  }
  return names;
}

Mistake UnknownFlag(const CLI::App* command, const std::string& word) {
  // The value is left out, because it may be a password.
  const std::string flag = word.substr(0, word.find('='));
  const std::string name = flag.substr(std::min(flag.find_first_not_of('-'), flag.size()));
  for (const CLI::App* later = ChosenIn(command); later != nullptr; later = ChosenIn(later)) {
    if (later->get_option_no_throw(flag) == nullptr) continue;
    return {later, flag + " must come after '" + later->get_name() + "'"};
  }
  const std::optional<std::string> meant = Suggest(name, FlagNames(command));
  return {command, flag + " is not a flag" + (meant ? "; did you mean --" + *meant + "?" : "")};
}

Mistake UnknownSubcommand(const CLI::App* command, const std::string& word) {
  const Words names = SubcommandNames(command);
  Words meant;
  if (const std::optional<std::string> name = Suggest(word, names)) {
    meant.push_back("'" + *name + "'");
  }
  for (const CLI::App* each : command->get_subcommands({})) {
    if (std::ranges::count(SubcommandNames(each), word) == 0) continue;
    meant.push_back("'" + each->get_name() + " " + word + "'");
  }
  if (meant.empty() && std::ranges::count(FlagNames(command), word) > 0) {
    meant.push_back("--" + word);
  }
  return {command, "'" + word + "' is not a subcommand; " +
                       (meant.empty() ? "there are " + Join(names, ", ")
                                      : "did you mean " + Join(meant, " or ") + "?")};
}

// CLI11 reports what is missing before what it did not understand, though that is mostly the cause.
Mistake FindMistake(const CLI::App* command, const Words& words, const CLI::ParseError& error) {
  const Words unused = command->remaining(/*recurse=*/true);
  bool is_after_dashes = false;
  for (const std::string& word : words) {
    const CLI::App* const next = ChosenIn(command);
    if (word == "--" && !is_after_dashes) {
      is_after_dashes = true;
    } else if (next != nullptr && next->check_name(word)) {
      command = next;
    } else if (std::ranges::count(unused, word) > 0) {
      const bool is_flag = !is_after_dashes && word.size() > 1 && word.starts_with('-');
      if (is_flag) return UnknownFlag(command, word);
      if (!SubcommandNames(command).empty()) return UnknownSubcommand(command, word);
      return {command, "'" + word + "' is one argument too many"};
    }
  }
  const Words names = SubcommandNames(command);
  if (names.empty() || error.get_name() != "RequiredError") return {command, error.what()};
  return {command, "a subcommand is required: " + Join(names, ", ")};
}

// Newer versions of CLI11 take [[11]] for an escaped [1], but it may be a user's JSON.
std::string EscapeBrackets(const std::string& value) {
  if (!value.starts_with("[[")) return value;
  CLI::App probe;
  if (probe.add_option("value")->add_result(value)->results() == Words{value}) return value;
  std::string doubled;
  for (const char c : value) doubled.append(2, c);
  return doubled;
}

// CLI11 reads an empty number as 0, so an unset shell variable would mean the newest revision, or no limit.
void RefuseEmptyNumbers(CLI::App* command) {
  for (CLI::Option* option : command->get_options()) {
    const std::string type = option->get_type_name();
    const auto is_of_type = [&type](std::string_view name) { return type.starts_with(name); };
    if (option->get_expected_min() == 0 ||
        !(is_of_type("INT") || is_of_type("UINT") || is_of_type("FLOAT")))
      continue;
    option->check([](const std::string& value) -> std::string {
      return value.empty() ? "an empty value is not a number" : "";
    });
  }
  for (CLI::App* each : command->get_subcommands({})) RefuseEmptyNumbers(each);
}

// Who comes from etcdctl expects its variables to count, and would reach another cluster unawares.
// Values are not shown, because they may be passwords.
void NoteIgnoredVariables(const CLI::App* command) {
  constexpr std::string_view kOwnPrefix = "RAFTKVCTL_";
  for (const CLI::Option* option : command->get_options()) {
    const std::string own = option->get_envname();
    if (!own.starts_with(kOwnPrefix) || std::ranges::count(command->parse_order(), option) > 0)
      continue;
    const std::string etcds = "ETCDCTL_" + own.substr(kOwnPrefix.size());
    const char* const value = std::getenv(etcds.c_str());
    if (value == nullptr || *value == '\0' || option->results() == Words{value}) continue;
    std::cerr << FullName(command) << ": note: " << etcds << " is ignored; only " << own << " and "
              << option->get_name() << " count\n";
  }
  if (const CLI::App* const next = ChosenIn(command)) NoteIgnoredVariables(next);
}

}  // namespace

Words ForCli11(Words words) {
  bool is_after_dashes = false;
  for (std::string& word : words) {
    is_after_dashes = is_after_dashes || word == "--";
    const size_t value = !is_after_dashes && word.starts_with("--") ? word.find('=') + 1 : 0;
    word = word.substr(0, value) + EscapeBrackets(word.substr(value));
  }
  std::ranges::reverse(words);
  return words;
}

std::optional<int> Parse(CLI::App* app, int argc, const char* const* argv,
                         const std::vector<Topic>& topics) {
  SetHelp(app, topics);
  RefuseEmptyNumbers(app);
  const Words words(argv + std::min(argc, 1), argv + argc);
  if (app->get_name().empty() && argc > 0) app->name(argv[0]);
  try {
    app->parse(ForCli11(words));
    NoteIgnoredVariables(app);
    return std::nullopt;
  } catch (const CLI::ParseError& error) {
    if (error.get_exit_code() == 0) return app->exit(error);
    const Mistake mistake = FindMistake(app, words, error);
    const std::string name = FullName(mistake.command);
    std::cerr << name << ": " << mistake.message << "\nSee '" << name << " --help'.\n";
    return error.get_exit_code();
  }
}

}  // namespace raftkv::cli
