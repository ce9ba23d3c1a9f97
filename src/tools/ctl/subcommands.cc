#include "tools/ctl/subcommands.h"

#include <absl/strings/ascii.h>

#include <iostream>
#include <map>

#include <CLI/CLI.hpp>

#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

// CLI::App has no field for a program's own data, so this class adds one.
class CommandWithTraits final : public CLI::App {
 public:
  // Inherits the settings of `parent`, as a subcommand that CLI11 creates does.
  CommandWithTraits(CLI::App* parent, const std::string& command_name, const std::string& summary,
                    CommandTraits traits)
      : CLI::App(summary, command_name, parent), traits_(traits) {}

  static CommandTraits TraitsOf(const CLI::App* command) {
    const auto* const own = dynamic_cast<const CommandWithTraits*>(command);
    return own == nullptr ? CommandTraits{} : own->traits_;
  }

 private:
  const CommandTraits traits_;
};

const char* HelpTopicTitle(HelpTopic topic) {
  switch (topic) {
    case HelpTopic::kKeys:
      return "Keys";
    case HelpTopic::kHistory:
      return "Key history";
    case HelpTopic::kLeases:
      return "Leases and locks";
    case HelpTopic::kHealth:
      return "Health";
    case HelpTopic::kDiagnostics:
      return "Diagnostics";
    case HelpTopic::kMembers:
      return "Members";
    case HelpTopic::kBackups:
      return "Backup, disaster recovery and migration";
    case HelpTopic::kSecurity:
      return "Security";
    case HelpTopic::kOther:
      break;
  }
  return "Other";
}

CLI::App* AddCommand(CLI::App* app, const std::string& name, CommandTraits traits,
                     const std::string& description, const std::string& example) {
  CLI::App* command =
      app->add_subcommand(std::make_shared<CommandWithTraits>(app, name, description, traits));
  command->footer("Example:\n  " + example);
  return command;
}

}  // namespace

CLI::App* AddGroup(CLI::App* app, const std::string& name, CommandTraits traits,
                   const std::string& description, const std::string& example) {
  return AddCommand(app, name, traits, description, example)->require_subcommand(1);
}

CLI::Option* AddDurationOption(CLI::App* command, const std::string& name,
                               std::chrono::milliseconds* duration,
                               const std::string& description) {
  const auto read = [name, duration](const std::string& text) {
    const std::optional<uint64_t> ms = ParseDurationMs(text);
    if (!ms)
      throw CLI::ValidationError(name, "'" + text + "' is not a duration (such as 5s or 10m)");
    *duration = std::chrono::milliseconds(*ms);
  };
  return command->add_option_function<std::string>(name, read, description)->type_name("DURATION");
}

std::vector<cli::Topic> SubcommandTopics(const CLI::App& app) {
  std::map<HelpTopic, std::multimap<int, std::string>> sorted;
  for (const CLI::App* command : app.get_subcommands({})) {
    const CommandTraits traits = CommandWithTraits::TraitsOf(command);
    sorted[traits.topic].emplace(traits.order, command->get_name());
  }
  std::vector<cli::Topic> topics;
  for (const auto& [topic, names] : sorted) {
    topics.push_back({HelpTopicTitle(topic), {}});
    for (const auto& [order, name] : names) topics.back().names.push_back(name);
  }
  return topics;
}

bool OnlyReads(const CLI::App& app) {
  const std::vector<CLI::App*> given = app.get_subcommands();
  return given.empty() ? CommandWithTraits::TraitsOf(&app).only_reads : OnlyReads(*given.front());
}

bool IsConfirmed(std::ostream* err) {
  *err << "Go on? [y/N] " << std::flush;
  std::string answer;
  if (!std::getline(std::cin, answer)) *err << "\n";
  answer = absl::AsciiStrToLower(absl::StripAsciiWhitespace(answer));
  return answer == "y" || answer == "yes";
}

int UsageError(const Output& output, const std::string& message) {
  *output.err << "raftkvctl: " << message << "\n";
  return kExitUsage;
}

CLI::App* Subcommands::Add(CLI::App* app, const std::string& name, CommandTraits traits,
                           const std::string& description, const std::string& example, Runner run) {
  return runners_.emplace_back(AddCommand(app, name, traits, description, example), std::move(run))
      .first;
}

std::optional<int> Subcommands::Run(const Context& context) const {
  for (const auto& [command, run] : runners_) {
    if (*command) return run(context);
  }
  return std::nullopt;
}

}  // namespace raftkv::tools::ctl
