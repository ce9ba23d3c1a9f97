// raftkvd: one node.

#include <unistd.h>

#include <csignal>
#include <cstdio>

#include <absl/synchronization/mutex.h>
#include "common/log.h"
#include "common/standard_streams.h"
#include "common/stop.h"
#include "server/app.h"
#include "server/config/options.h"
#include "server/process/logging.h"
#include "server/process/stderr_relay.h"
#include "server/process/stop_signals.h"
#include "server/process/systemd.h"

namespace raftkv::server {
namespace {

// How long the end of the process waits for its last lines to be taken from stderr.
constexpr auto kLogPatience = std::chrono::seconds(1);

int RunNode(const ServerOptions& options, StopSignals* signals) {
  const std::stop_token stop = signals->token();
  LogInfo("starting raftkvd version={} name={} node={:x} cluster={:x} dir={}", Version(),
          options.name, options.id.value(), options.cluster_id.value(), options.data_dir);
  // A node that can't go on ends as if it had been asked to, but with another exit code.
  App app(
      options, [signals] { signals->StopItself(); }, stop);
  if (const Status status = app.Start(); !status.ok()) {
    const bool asked = status.code() == Code::kCancelled && stop.stop_requested();
    if (asked) {
      LogInfo("stopping before the start was finished");
    } else {
      LogError("can't start: {}", status.message());
    }
    (void)app.Stop();
    return asked ? 0 : 1;
  }
  NotifySystemd("READY=1");
  const std::optional<std::chrono::microseconds> watchdog = WatchdogInterval();
  while (!WaitForStop(stop, watchdog.value_or(std::chrono::hours(24)))) {
    // The event loop sends it, so that systemd restarts a node whose loop hangs.
    if (watchdog) app.PostToEventLoop([] { NotifySystemd("WATCHDOG=1"); });
  }
  LogInfo("stopping");
  if (const Status status = app.Stop(); !status.ok()) {
    LogError("stopped, but not all state was flushed: {}", status.message());
    return 1;
  }
  LogInfo("stopped");
  return app.end_reason().empty() ? 0 : 1;
}

int Main(int argc, char** argv, StopSignals* signals) {
  const StatusOr<ParsedOptions> parsed = ParseOptions(argc, argv, environ);
  if (!parsed.ok()) {
    std::fprintf(stderr, "raftkvd: %s\n", parsed.status().message().c_str());
    return 2;
  }
  if (parsed->exit_now) {
    std::fputs(parsed->output.c_str(), stdout);
    return 0;
  }
  SetUpLogging(parsed->options.log_level, parsed->options.log_format);
  for (const std::string& warning : parsed->warnings) LogWarning("{}", warning);
  for (const std::string& note : parsed->notes) LogInfo("{}", note);
  return RunNode(parsed->options, signals);
}

}  // namespace
}  // namespace raftkv::server

int main(int argc, char** argv) {
  raftkv::OpenStandardStreams();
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
  return exit_code;
}
