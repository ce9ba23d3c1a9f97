#include "tools/ctl/child_process.h"

#include <signal.h>
#include <spawn.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <map>
#include <semaphore>
#include <set>
#include <sstream>
#include <string_view>
#include <thread>

#include "common/stop.h"

namespace raftkv::tools::ctl {
namespace {

constexpr std::chrono::milliseconds kPatience = std::chrono::seconds(5);
constexpr std::chrono::milliseconds kKillEvery{100};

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
    const auto replaces = [name](const std::string& variable) {
      return variable.starts_with(name);
    };
    if (std::ranges::none_of(variables, replaces)) out.emplace_back(old);
  }
  return out;
}

// Returns the ids of all processes, by those of their parents.
std::multimap<pid_t, pid_t> ProcessesByParent() {
  std::multimap<pid_t, pid_t> children;
  std::error_code error;
  for (std::filesystem::directory_iterator it("/proc", error), end; it != end;
       it.increment(error)) {
    const pid_t pid = std::atoi(it->path().filename().c_str());
    std::string stat;
    if (pid <= 0 || !std::getline(std::ifstream(it->path() / "stat"), stat, '\0')) continue;
    // It reads "PID (NAME) STATE PARENT ...", and the name may hold any characters.
    std::istringstream fields(stat.substr(stat.rfind(')') + 1));
    char state = 0;
    if (pid_t parent = 0; fields >> state >> parent) children.emplace(parent, pid);
  }
  return children;
}

// Returns the descendants of this process, without those in `others` and their descendants. A
// process group would be simpler, but its members could no longer read from the terminal.
std::set<pid_t> Descendants(const std::set<pid_t>& others) {
  std::multimap<pid_t, pid_t> children = ProcessesByParent();
  std::set<pid_t> found;
  for (std::vector<pid_t> parents{getpid()}; !parents.empty();) {
    const pid_t parent = parents.back();
    parents.pop_back();
    while (const auto child = children.extract(parent)) {
      if (others.contains(child.mapped())) continue;
      found.insert(child.mapped());
      parents.push_back(child.mapped());
    }
  }
  return found;
}

// Once `stop` is requested, ends the descendants of this process, except for `others`. Returns when
// `ended` is requested.
void EndDescendants(const std::stop_token& ended, const std::stop_token& stop,
                    const std::set<pid_t>& others) {
  std::counting_semaphore<2> either(0);
  const std::stop_callback on_stop(stop, [&either] { either.release(); });
  const std::stop_callback on_end(ended, [&either] { either.release(); });
  either.acquire();
  if (!stop.stop_requested()) return;
  for (const pid_t pid : Descendants(others)) kill(pid, SIGTERM);
  // This is repeated, because a process may start another just before it is killed.
  for (auto pause = kPatience; !WaitForStop(ended, pause); pause = kKillEvery) {
    for (const pid_t pid : Descendants(others)) kill(pid, SIGKILL);
  }
}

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
  std::set<pid_t> others;
  if (stop.stop_possible()) {
    others = Descendants({});  // a shell may have left us children, as in `2> >(tee log)`
    // What the program leaves behind becomes a child of this process, which can then end it.
    prctl(PR_SET_CHILD_SUBREAPER, 1);
  }
  pid_t pid = 0;
  const int error = posix_spawnp(&pid, words[0].c_str(), nullptr, &attributes,
                                 Pointers(&words).data(), Pointers(&environment).data());
  posix_spawnattr_destroy(&attributes);
  if (error != 0) {
    return Status(Code::kIoError, "can't run " + words[0] + ": " + std::strerror(error));
  }
  const std::jthread ender(EndDescendants, stop, others);
  int status = 0;
  for (bool runs = true; runs || (stop.stop_requested() && !Descendants(others).empty());) {
    int its_status = 0;
    const pid_t ended = waitpid(-1, &its_status, 0);
    if (ended < 0 && errno != EINTR) break;  // no child is left
    if (ended != pid) continue;
    status = its_status;
    runs = false;
  }
  return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

}  // namespace raftkv::tools::ctl
