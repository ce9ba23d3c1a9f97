#include "tools/ctl/child_process.h"

#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <condition_variable>
#include <cstring>
#include <functional>
#include <mutex>
#include <string_view>
#include <thread>

namespace raftkv::tools::ctl {
namespace {

constexpr auto kPatience = std::chrono::seconds(5);

std::vector<char*> Pointers(std::vector<std::string>* strings) {
  std::vector<char*> out;
  for (std::string& string : *strings) out.push_back(string.data());
  out.push_back(nullptr);
  return out;
}

// Ours first, without what the environment had under the same names.
std::vector<std::string> Environment(const std::vector<std::string>& variables) {
  std::vector<std::string> out = variables;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string_view old = *entry;
    const std::string_view name = old.substr(0, old.find('=') + 1);
    bool replaced = false;
    for (const std::string& variable : variables) replaced |= variable.starts_with(name);
    if (!replaced) out.emplace_back(old);
  }
  return out;
}

// Ends a process on request. The process must not be reaped while this lives, so that its id can't
// be another's.
class Ender {
 public:
  Ender(pid_t pid, const std::stop_token& stop)
      : pid_(pid),
        thread_([this](const std::stop_token& ended) { Run(ended); }),
        on_stop_(stop, [this] {
          {
            std::lock_guard lock(mutex_);
            asked_ = true;
          }
          wake_.notify_all();
        }) {}

 private:
  void Run(const std::stop_token& ended) {
    std::unique_lock lock(mutex_);
    if (!wake_.wait(lock, ended, [this] { return asked_; })) return;
    kill(pid_, SIGTERM);
    wake_.wait_for(lock, ended, kPatience, [] { return false; });
    if (!ended.stop_requested()) kill(pid_, SIGKILL);
  }

  const pid_t pid_;
  std::mutex mutex_;
  std::condition_variable_any wake_;
  bool asked_ = false;
  std::jthread thread_;  // ends, and is joined, with this
  const std::stop_callback<std::function<void()>> on_stop_;
};

}  // namespace

StatusOr<int> RunChild(const std::vector<std::string>& command,
                       const std::vector<std::string>& variables, const std::stop_token& stop) {
  std::vector<std::string> words = command;
  std::vector<std::string> environment = Environment(variables);
  // The signals that this process handles on a thread of its own are blocked elsewhere; a program
  // would inherit that.
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  sigset_t none;
  sigemptyset(&none);
  posix_spawnattr_setsigmask(&attributes, &none);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
  pid_t pid = 0;
  const int error = posix_spawnp(&pid, words[0].c_str(), nullptr, &attributes,
                                 Pointers(&words).data(), Pointers(&environment).data());
  posix_spawnattr_destroy(&attributes);
  if (error != 0) {
    return Status(Code::kIoError, "can't run " + words[0] + ": " + std::strerror(error));
  }
  {
    const Ender ender(pid, stop);
    siginfo_t info;
    while (waitid(P_PID, static_cast<id_t>(pid), &info, WEXITED | WNOWAIT) != 0 && errno == EINTR) {
    }
  }
  int status = 0;
  while (waitpid(pid, &status, 0) < 0 && errno == EINTR) {
  }
  return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

}  // namespace raftkv::tools::ctl
