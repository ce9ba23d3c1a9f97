#include "server/run_node.h"

#include <memory>

#include "common/events/events.h"
#include "common/log.h"
#include "common/stop.h"
#include "server/app.h"
#include "server/process/container.h"
#include "server/process/systemd.h"

namespace raftkv::server {

int RunNode(const ServerOptions& options, StopSignals* signals) {
  const std::stop_token stop = signals->token();
  LogInfo("starting raftkvd version={} name={} node={:x} cluster={:x} dir={}", Version(),
          options.name, options.derived_id.value(), options.derived_cluster_id.value(),
          options.given_data_dir);
  // A node that can't go on stops as if it had been asked to.
  auto app = std::make_unique<App>(options, [signals] { signals->StopItself(); }, stop);
  // A start may wait for other members for as long as it takes.
  std::jthread feeder = HasStartedAgain() ? FeedWatchdog() : std::jthread();
  if (const Status status = app->Start(); !status.ok()) {
    const bool asked = status.code() == Code::kCancelled && stop.stop_requested();
    if (asked) {
      LogInfo("stopping before the start was finished");
    } else {
      const std::string advice = AdviceOnOwner(options.given_data_dir);
      LogEvent(EventKind::kProcess, LogLevel::kError, "can't start: {}{}{}", status.message(),
               advice.empty() ? "" : ". ", advice);
    }
    (void)app->Stop();
    return asked ? 0 : 1;
  }
  if (!options.backup.to.place.empty()) signals->AllowForBackup();
  // Scripts restart the next member on this signal, so this one must be able to stand in for it.
  if (app->WaitUntilWorking()) {
    LogInfo("ready to serve client requests");  // etcd's words, which test set-ups wait for
    NotifySystemd("READY=1");
  }
  feeder = {};
  const std::optional<std::chrono::microseconds> watchdog = WatchdogInterval();
  while (!WaitForStop(stop, watchdog.value_or(std::chrono::hours(24)))) {
    // This way, systemd restarts a node in which a loop hangs.
    if (watchdog) app->PassThroughEventLoops([] { NotifySystemd("WATCHDOG=1"); });
  }
  LogEvent(EventKind::kProcess, LogLevel::kInfo, "stopping");
  feeder = FeedWatchdog();
  const Status flushed = app->Stop();
  const bool cannot_go_on = !app->end_reason().empty();
  app.reset();  // "stopped" promises that the directory is closed
  if (flushed.ok()) {
    LogInfo("stopped");
  } else {
    LogError("stopped, but not all state was flushed: {}", flushed.message());
  }
  // Also after a failed flush: damage, which is to be healed, causes that.
  if (cannot_go_on && !signals->was_signalled()) return kStartAgain;
  return flushed.ok() && !cannot_go_on ? 0 : 1;
}

}  // namespace raftkv::server
