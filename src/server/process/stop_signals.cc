#include "server/process/stop_signals.h"

#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <atomic>
#include <thread>

#include "common/check.h"
#include "common/log.h"
#include "server/process/stderr_relay.h"

namespace raftkv::server {
namespace {

// How long the last lines of the log may take, after the bound.
constexpr auto kLogPatience = std::chrono::milliseconds(100);

// Nobody waits for a process that stops by itself, so only a disk that hangs should reach this.
constexpr auto kOwnStopBound = std::chrono::minutes(5);

// Not a member: the threads may outlive every object.
std::atomic<bool> can_log{true};
std::atomic<std::chrono::milliseconds> signal_bound{kStopBound};

[[noreturn]] void EndInTime(std::stop_source source, std::chrono::milliseconds bound,
                            int exit_code) {
  source.request_stop();
  std::this_thread::sleep_for(bound);
  if (can_log) {
    LogWarning(
        "not stopped within {} ms: ending now. What was acknowledged is on disk; the next start "
        "replays what was not flushed",
        bound.count());
  }
  EndStderrRelay(kLogPatience);
  _exit(exit_code);
}

// Leaves the signal pending, so that it is not lost if the process starts again by exec just then.
bool AwaitSignal(int descriptor, int timeout_ms) {
  pollfd signals{descriptor, POLLIN, 0};
  return poll(&signals, 1, timeout_ms) > 0;
}

}  // namespace

StopSignals::StopSignals() {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGINT);
  sigaddset(&signals, SIGTERM);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  descriptor_ = signalfd(-1, &signals, SFD_CLOEXEC);
  RAFTKV_CHECK(descriptor_ >= 0, "there is no file descriptor to wait for signals with");
  std::thread([source = source_, descriptor = descriptor_] {
    pthread_setname_np(pthread_self(), "signals");
    while (!AwaitSignal(descriptor, /*timeout_ms=*/-1)) {
    }
    EndInTime(source, signal_bound, /*exit_code=*/0);
  }).detach();
}

bool StopSignals::was_signalled() const { return AwaitSignal(descriptor_, /*timeout_ms=*/0); }

void StopSignals::AllowForBackup() { signal_bound = kStopBound + kBackupStopBound; }

void StopSignals::StopItself() {
  std::thread(EndInTime, source_, kOwnStopBound, /*exit_code=*/1).detach();
}

void StopSignals::Ending() { can_log = false; }

}  // namespace raftkv::server
