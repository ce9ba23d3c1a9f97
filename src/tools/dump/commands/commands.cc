#include "tools/dump/commands/commands.h"

namespace raftkv::tools::dump {

std::vector<std::unique_ptr<Command>> MakeCommands(CLI::App* app) {
  std::vector<std::unique_ptr<Command>> commands;
  for (const auto make : {
           MakeSummaryCommand, MakeMetaCommand,     MakeLogCommand,     MakeKeysCommand,
           MakeHistoryCommand, MakeChangesCommand,  MakeUsageCommand,   MakeExportCommand,
           MakeImportCommand,  MakeReplayCommand,   MakeSalvageCommand, MakeVerifyCommand,
           MakeDiffCommand,    MakeSessionsCommand, MakeLeasesCommand,  MakeUsersCommand,
           MakeMembersCommand, MakeWalCommand,      MakeFilesCommand,   MakeEventsCommand,
           MakePlotsCommand,   MakeSlowCommand,
       }) {
    commands.push_back(make(app));
    commands.back()->AddAliases();
  }
  return commands;
}

}  // namespace raftkv::tools::dump
