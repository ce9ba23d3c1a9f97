#include "torture/process.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <filesystem>

#include "torture/waiting.h"

namespace raftkv::torture {
namespace {

std::vector<char*> Pointers(const std::vector<std::string>& strings) {
  std::vector<char*> out;
  for (const std::string& s : strings) out.push_back(const_cast<char*>(s.c_str()));
  out.push_back(nullptr);
  return out;
}

}  // namespace

std::string HowItEnded(int status) {
  if (WIFSIGNALED(status)) return std::string("signal ") + strsignal(WTERMSIG(status));
  return "exit code " + std::to_string(WEXITSTATUS(status));
}

std::string ProgramDirectory() {
  std::error_code error;
  return std::filesystem::read_symlink("/proc/self/exe", error).parent_path();
}

std::string Preloadable(const std::string& path) {
  if (path.find_first_of(" :") == std::string::npos) return path;
  const int descriptor = open(path.c_str(), O_RDONLY);
  return descriptor < 0 ? path : "/proc/self/fd/" + std::to_string(descriptor);
}

void AllowAllDescriptors() {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  (void)setrlimit(RLIMIT_NOFILE, &limit);
}

Status Process::Start(const std::vector<std::string>& command,
                      const std::vector<std::string>& environment, const std::string& log_path) {
  const int log = open(log_path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
  if (log < 0) return SystemError("open " + log_path);
  return Start(command, environment, log);
}

Status Process::Start(const std::vector<std::string>& command,
                      const std::vector<std::string>& environment, int log) {
  std::vector<char*> arguments = Pointers(command);
  std::vector<char*> variables = Pointers(environment);
  variables.pop_back();
  for (char** variable = environ; *variable != nullptr; ++variable) {
    // Of two values for one name, the loader and shells would take the last.
    const std::string name(*variable, std::strcspn(*variable, "=") + 1);
    const auto sets_it = [&name](const std::string& given) { return given.starts_with(name); };
    if (std::ranges::none_of(environment, sets_it)) variables.push_back(*variable);
  }
  variables.push_back(nullptr);
  // Not fork: gRPC's threads have locks and handlers that a copy of this process would trip over.
  const pid_t pid = vfork();
  if (pid == 0) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    setpgid(0, 0);  // so that signals reach its children, and Ctrl-C reaches only this program
    dup2(log, STDOUT_FILENO);
    dup2(log, STDERR_FILENO);
    execve(arguments[0], arguments.data(), variables.data());
    _exit(127);
  }
  close(log);
  if (pid < 0) return SystemError("fork");
  pid_ = pid;
  return Status::Ok();
}

void Process::Kill() {
  if (pid_ <= 0) return;
  kill(-pid_, SIGKILL);
  waitpid(pid_, nullptr, 0);
  pid_ = 0;
}

void Process::Signal(int number) const {
  if (pid_ > 0) kill(-pid_, number);
}

std::optional<int> Process::Stop(double seconds) {
  Signal(SIGTERM);
  int status = 0;
  const auto is_gone = [&] { return pid_ <= 0 || waitpid(pid_, &status, WNOHANG) != 0; };
  if (!WaitFor(seconds, is_gone)) return std::nullopt;
  pid_ = 0;
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

std::optional<int> Process::Ended() {
  int status = 0;
  if (pid_ <= 0 || waitpid(pid_, &status, WNOHANG) != pid_) return std::nullopt;
  pid_ = 0;
  return status;
}

}  // namespace raftkv::torture
