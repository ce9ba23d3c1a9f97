#include "torture/program/keeper.h"

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <optional>
#include <sstream>
#include <string>

namespace raftkv::torture {
namespace {

constexpr int kExitNotStarted = 127;  // as in a shell

[[noreturn]] void BecomeCommand(char** command) {
  setpgid(0, 0);  // so that a script's `kill 0` spares the keeper
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  signal(SIGPIPE, SIG_DFL);
  sigset_t none;
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, nullptr);
  dup2(open("/dev/null", O_RDONLY | O_CLOEXEC), STDIN_FILENO);
  execvp(command[0], command);
  std::perror(command[0]);
  _exit(kExitNotStarted);
}

}  // namespace

void RunKeeper(char** command) {
  sigset_t signals;
  sigemptyset(&signals);
  for (const int number : {SIGCHLD, SIGTERM, kKeeperKillSignal}) sigaddset(&signals, number);
  sigprocmask(SIG_BLOCK, &signals, nullptr);
  prctl(PR_SET_PDEATHSIG, kKeeperKillSignal);
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  const pid_t child = fork();
  if (child == 0) BecomeCommand(command);
  std::optional<int> code;
  bool is_stopping = false;
  bool is_killing = false;
  for (;;) {
    int status = 0;
    const pid_t ended = waitpid(-1, &status, WNOHANG);
    if (ended < 0) _exit(code.value_or(kExitNotStarted));
    if (ended == child) code = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
    if (ended > 0) continue;
    is_killing |= code && !is_stopping;
    // Kill again and again, because a process may fork while the list is made.
    if (is_killing) SignalDescendants(getpid(), SIGKILL);
    const timespec again{.tv_sec = 0, .tv_nsec = 50'000'000};
    const int number = sigtimedwait(&signals, nullptr, is_killing ? &again : nullptr);
    is_killing |= number == kKeeperKillSignal;
    is_stopping |= number == SIGTERM;
    if (number == SIGTERM) SignalDescendants(getpid(), SIGTERM);
  }
}

std::vector<pid_t> DescendantsOf(pid_t ancestor) {
  if (ancestor <= 0) return {};
  std::multimap<pid_t, pid_t> children;
  std::error_code error;
  for (std::filesystem::directory_iterator it("/proc", error); it != end(it); it.increment(error)) {
    const pid_t pid = std::atoi(it->path().filename().c_str());
    if (pid <= 0) continue;
    std::string stat;
    std::getline(std::ifstream(it->path() / "stat"), stat, '\0');
    // "PID (NAME) STATE PARENT ...", where the name may contain anything.
    std::istringstream fields(stat.substr(stat.rfind(')') + 1));
    char state = 0;
    pid_t parent = 0;
    if (fields >> state >> parent) children.emplace(parent, pid);
  }
  std::vector<pid_t> found = {ancestor};
  for (size_t i = 0; i < found.size(); ++i) {
    while (const auto child = children.extract(found[i])) found.push_back(child.mapped());
  }
  found.erase(found.begin());
  return found;
}

void SignalDescendants(pid_t ancestor, int number) {
  for (const pid_t pid : DescendantsOf(ancestor)) kill(pid, number);
}

}  // namespace raftkv::torture
