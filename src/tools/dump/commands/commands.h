// Creates the subcommands.
#pragma once

#include <memory>
#include <vector>

#include <CLI/CLI.hpp>

#include "tools/dump/commands/command.h"

namespace raftkv::tools::dump {

// Each function adds its subcommand to `app`, which must outlive it.
std::unique_ptr<Command> MakeSummaryCommand(CLI::App* app);
std::unique_ptr<Command> MakeMetaCommand(CLI::App* app);
std::unique_ptr<Command> MakeLogCommand(CLI::App* app);
std::unique_ptr<Command> MakeKeysCommand(CLI::App* app);
std::unique_ptr<Command> MakeChangesCommand(CLI::App* app);
std::unique_ptr<Command> MakeHistoryCommand(CLI::App* app);
std::unique_ptr<Command> MakeUsageCommand(CLI::App* app);
std::unique_ptr<Command> MakeExportCommand(CLI::App* app);
std::unique_ptr<Command> MakeImportCommand(CLI::App* app);
std::unique_ptr<Command> MakeReplayCommand(CLI::App* app);
std::unique_ptr<Command> MakeSalvageCommand(CLI::App* app);
std::unique_ptr<Command> MakeVerifyCommand(CLI::App* app);
std::unique_ptr<Command> MakeDiffCommand(CLI::App* app);
std::unique_ptr<Command> MakeSessionsCommand(CLI::App* app);
std::unique_ptr<Command> MakeLeasesCommand(CLI::App* app);
std::unique_ptr<Command> MakeUsersCommand(CLI::App* app);
std::unique_ptr<Command> MakeMembersCommand(CLI::App* app);
std::unique_ptr<Command> MakeEventsCommand(CLI::App* app);
std::unique_ptr<Command> MakePlotsCommand(CLI::App* app);
std::unique_ptr<Command> MakeSlowCommand(CLI::App* app);
std::unique_ptr<Command> MakeWalCommand(CLI::App* app);
std::unique_ptr<Command> MakeFilesCommand(CLI::App* app);

// Adds all subcommands to `app`, and returns them.
std::vector<std::unique_ptr<Command>> MakeCommands(CLI::App* app);

}  // namespace raftkv::tools::dump
