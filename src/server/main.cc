// raftkvd: one node.

#include <unistd.h>

#include <chrono>
#include <csignal>
#include <cstdio>
#include <filesystem>

#include <absl/synchronization/mutex.h>
#include "common/formats/terminal.h"
#include "common/log.h"
#include "common/standard_streams.h"
#include "server/config/options.h"
#include "server/process/container.h"
#include "server/process/log_outputs.h"
#include "server/process/logging.h"
#include "server/process/memory_limit.h"
#include "server/process/stderr_relay.h"
#include "server/process/stop_signals.h"
#include "server/process/systemd.h"
#include "server/run_node.h"
#include "tls/resolver.h"

namespace raftkv::server {
namespace {

// How long the end of the process waits for its last lines to be taken from stderr.
constexpr auto kLogPatience = std::chrono::seconds(1);

// The process keeps its id, so a supervisor notices nothing. Returns only if that fails.
void StartAgain(char** argv) {
  constexpr char kSelf[] = "/proc/self/exe";
  NoteStartAgain();
  // The process would be called "exe" if it were started by that link.
  std::error_code error;
  execv(std::filesystem::read_symlink(kSelf, error).c_str(), argv);
  execv(kSelf, argv);
  std::perror("raftkvd: can't start again");
}

int Main(int argc, char** argv, StopSignals* signals) {
  const StatusOr<ParsedOptions> parsed = ParseOptions(
      argc, argv, environ, MemoryLimitBytes(), UsableProcessors(), /*follows_system_memory=*/true);
  if (!parsed.ok()) {
    std::fprintf(stderr, "raftkvd: %s\n", EscapeControls(parsed.status().message()).c_str());
    return 2;
  }
  if (parsed->exit_now) {
    std::fputs(parsed->output.c_str(), stdout);
    return 0;
  }
  if (const Status opened = OpenLogOutputs(parsed->options.log_outputs); !opened.ok()) {
    std::fprintf(stderr, "raftkvd: %s\n", EscapeControls(opened.message()).c_str());
    return 2;
  }
  SetUpLogging(parsed->options.log_level, parsed->options.log_format);
  for (const std::string& warning : parsed->warnings) LogWarning("{}", warning);
  for (const std::string& note : parsed->notes) LogInfo("{}", note);
  ReturnFreeMemorySoon(parsed->options.FirstMemoryPlan().limit_bytes);
  return RunNode(parsed->options, signals);
}

}  // namespace
}  // namespace raftkv::server

int main(int argc, char** argv) {
  raftkv::OpenStandardStreams();
  if (!raftkv::server::FollowProgramArgument(&argc, &argv)) return 2;
  raftkv::tls::UseSystemResolver();
  // A peer that closes its end must not end this process.
  std::signal(SIGPIPE, SIG_IGN);
  // Debian builds Abseil with its debugging on: each lock that gRPC takes would be looked up in a
  // graph of all locks, which costs 4% of the CPU of a put.
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  raftkv::server::StopSignals signals;
  if (const raftkv::Status relay = raftkv::server::StartStderrRelay(); !relay.ok()) {
    std::fprintf(stderr, "raftkvd: %s\n", relay.message().c_str());
    return 1;
  }
  const int exit_code = raftkv::server::Main(argc, argv, &signals);
  signals.Ending();
  raftkv::server::EndStderrRelay(raftkv::server::kLogPatience);
  if (exit_code != raftkv::server::kStartAgain) return exit_code;
  raftkv::server::StartAgain(argv);
  return 1;
}
