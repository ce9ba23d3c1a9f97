// raftkv-dump: what is in a node's data directory. Changes nothing in it.
#include <memory>
#include <vector>

#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>
#include <CLI/CLI.hpp>

#include "common/cli/parse.h"
#include "common/formats/terminal.h"
#include "common/standard_streams.h"
#include "tls/resolver.h"
#include "tools/client/password.h"
#include "tools/dump/commands/command.h"
#include "tools/dump/commands/commands.h"
#include "tools/support/progress.h"

namespace raftkv::tools::dump {
namespace {

// What the log libraries have to say goes beside the output, and only if it matters.
void LogToStandardError() {
  spdlog::set_default_logger(std::make_shared<spdlog::logger>(
      "raftkv-dump", std::make_shared<spdlog::sinks::stderr_sink_st>()));
  spdlog::set_pattern("%n: %v");
  spdlog::set_level(spdlog::level::warn);
}

int Main(int argc, char** argv) {
  CLI::App app(
      "raftkv-dump: inspect a node's data directory, a backup or etcd's files, without changing "
      "them",
      "raftkv-dump");
  app.footer("Exit codes: 0 all is well; 1 problems were found in the directory; 2 could not run.");
  app.set_version_flag("--version", "raftkv-dump " RAFTKV_VERSION);
  const std::vector<std::unique_ptr<Command>> commands = MakeCommands(&app);
  app.require_subcommand(1);
  const std::vector<cli::Topic> topics = {
      {"Overview", {"summary", "meta", "usage", "events", "plots", "slow"}},
      {"The data", {"keys", "history", "changes", "leases", "users", "sessions", "members"}},
      {"The log and the files", {"log", "wal", "files"}},
      {"Checks", {"verify", "diff"}},
      {"Copying and recovery", {"export", "import", "replay", "salvage"}}};
  if (const auto code = cli::Parse(&app, argc, argv, topics)) {
    return *code == 0 ? kExitFine : kExitCouldNotRun;
  }
  LogToStandardError();
  for (const auto& command : commands) {
    if (!command->chosen()) continue;
    if (command->has_password()) ctl::HideArguments(argc, argv);
    return command->Execute();
  }
  return kExitCouldNotRun;
}

}  // namespace
}  // namespace raftkv::tools::dump

int main(int argc, char** argv) {
  raftkv::OpenStandardStreams();
  raftkv::ProtectTerminal();
  raftkv::tls::UseSystemResolver();
  raftkv::tools::ShowProgressOnTerminal();
  return raftkv::tools::dump::Main(argc, argv);
}
