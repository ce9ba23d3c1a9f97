#include "server/process/stderr_relay.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <string_view>
#include <thread>
#include <utility>

#include <pthread.h>

// Sanitizers end the process without a signal once they have written their report.
extern "C" __attribute__((weak)) void __sanitizer_set_death_callback(void (*callback)());

namespace raftkv::server {
namespace {

// What is kept while nobody reads. The most that a user may ask for without privileges; where it is
// refused, the pipe has the usual 64 KiB.
constexpr int kPipeBytes = 1 << 20;
// How long a process that crashes waits for its last words to be taken. Short, as its other threads
// go on meanwhile.
constexpr auto kCrashPatience = std::chrono::milliseconds(200);

struct Watcher {
  std::function<void()> on_taken;
  std::function<void(uint64_t)> on_lost;
};

struct Redirection {
  std::function<bool(std::string_view)> write;
  bool keeps_stderr;
};

// Set before the thread starts and never closed: a signal handler may need them at any time.
int real_stderr = -1;
int nowhere = -1;    // /dev/null, for reading: writers are to notice
int all_taken = -1;  // an event: the thread has copied all that there was
std::atomic<const Watcher*> watcher{nullptr};
std::atomic<const Redirection*> redirection{nullptr};

// How much of `text` stderr took before it failed.
size_t CopyToStderr(std::string_view text) {
  size_t taken = 0;
  while (taken < text.size()) {
    const ssize_t wrote = write(real_stderr, text.data() + taken, text.size() - taken);
    if (wrote >= 0) {
      taken += static_cast<size_t>(wrote);
    } else if (errno == EAGAIN) {  // whoever gave it to us made it non-blocking
      pollfd room{real_stderr, POLLOUT, 0};
      poll(&room, 1, -1);
    } else if (errno != EINTR) {
      break;
    }
  }
  return taken;
}

// Copies until nothing has the pipe open for writing.
void Copy(int pipe_end) {
  pthread_setname_np(pthread_self(), "stderr");
  std::array<char, 1 << 16> buffer;
  for (;;) {
    const ssize_t got = read(pipe_end, buffer.data(), buffer.size());
    if (got < 0 && errno == EINTR) continue;
    if (got <= 0) break;
    const std::string_view text(buffer.data(), static_cast<size_t>(got));
    const Redirection* const other = redirection.load();
    const bool is_written = other == nullptr || other->write(text);
    const bool to_stderr = other == nullptr || other->keeps_stderr;
    const size_t taken = to_stderr ? CopyToStderr(text) : is_written ? text.size() : 0;
    const Watcher* const told = watcher.load();
    if (told == nullptr) continue;
    if (taken < text.size()) {
      told->on_lost(static_cast<uint64_t>(std::count(text.begin() + taken, text.end(), '\n')));
    } else {
      told->on_taken();
    }
  }
  // What is still to be said about lost lines goes to the real one.
  dup2(real_stderr, STDERR_FILENO);
  if (const Watcher* const told = watcher.load()) told->on_taken();
  const uint64_t one = 1;
  (void)!write(all_taken, &one, sizeof(one));
}

// For the signals that end a process because of a fault of its own. The signal comes again, with
// its usual effect, when this returns.
void OnCrash(int signal) {
  EndStderrRelay(kCrashPatience);
  // The handler stays until here, so that a second thread that crashes waits for the log too.
  ::signal(signal, SIG_DFL);
  raise(signal);
}

void CatchCrashes() {
  struct sigaction action = {};
  action.sa_handler = OnCrash;
  for (const int signal : {SIGABRT, SIGSEGV, SIGBUS, SIGFPE, SIGILL}) {
    struct sigaction before = {};
    sigaction(signal, nullptr, &before);
    // A sanitizer's own handler stays.
    if (before.sa_handler == SIG_DFL) sigaction(signal, &action, nullptr);
  }
  if (&__sanitizer_set_death_callback != nullptr) {
    __sanitizer_set_death_callback([] { EndStderrRelay(kCrashPatience); });
  }
}

}  // namespace

Status StartStderrRelay() {
  const auto failed = [] {
    return Status(Code::kIoError,
                  std::string("can't make a pipe for what is logged: ") + std::strerror(errno));
  };
  std::array<int, 2> ends{};
  if (pipe2(ends.data(), O_CLOEXEC) != 0) return failed();
  fcntl(ends[1], F_SETPIPE_SZ, kPipeBytes);
  fcntl(ends[1], F_SETFL, O_NONBLOCK);  // its writing end alone
  real_stderr = fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, 3);
  nowhere = open("/dev/null", O_RDONLY | O_CLOEXEC);
  all_taken = eventfd(0, EFD_CLOEXEC);
  if (real_stderr < 0 || nowhere < 0 || all_taken < 0) return failed();
  if (dup2(ends[1], STDERR_FILENO) < 0) return failed();
  close(ends[1]);
  CatchCrashes();
  std::thread(Copy, ends[0]).detach();
  return Status::Ok();
}

// Only what is async-signal-safe.
void EndStderrRelay(std::chrono::milliseconds patience) {
  if (real_stderr < 0) return;
  const int error = errno;
  // The event is never reset: whoever comes later finds it.
  pollfd taken{all_taken, POLLIN, 0};
  if (poll(&taken, 1, 0) == 0) {
    // That is the pipe's last writing end, so the thread comes to an end of what there is.
    dup2(nowhere, STDERR_FILENO);
    poll(&taken, 1, static_cast<int>(patience.count()));
  }
  errno = error;
}

void RedirectStderrRelay(std::function<bool(std::string_view)> write, bool keeps_stderr) {
  // Never deleted, like the watcher.
  redirection = new Redirection{std::move(write), keeps_stderr};
}

void WatchStderrRelay(std::function<void()> on_taken, std::function<void(uint64_t lines)> on_lost) {
  // Never deleted: the thread may use it until the process is gone.
  watcher = new Watcher{std::move(on_taken), std::move(on_lost)};
}

}  // namespace raftkv::server
