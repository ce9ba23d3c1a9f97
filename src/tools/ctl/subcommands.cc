#include "tools/ctl/subcommands.h"

#include <CLI/CLI.hpp>

namespace raftkv::tools::ctl {

CLI::App* AddCommand(CLI::App* app, const std::string& name, const std::string& description,
                     const std::string& example) {
  CLI::App* command = app->add_subcommand(name, description);
  command->footer("Example:\n  " + example);
  return command;
}

int UsageError(const Output& output, const std::string& message) {
  *output.err << "raftkvctl: " << message << "\n";
  return kExitUsage;
}

CLI::App* Subcommands::Add(CLI::App* app, const std::string& name, const std::string& description,
                           const std::string& example, Runner run) {
  return runners_.emplace_back(AddCommand(app, name, description, example), std::move(run)).first;
}

std::optional<int> Subcommands::Run(const Context& context) const {
  for (const auto& [command, run] : runners_) {
    if (*command) return run(context);
  }
  return std::nullopt;
}

}  // namespace raftkv::tools::ctl
