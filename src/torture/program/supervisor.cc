#include "torture/program/supervisor.h"

#include <fcntl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <sstream>
#include <thread>
#include <utility>

#include "torture/clients/recorder.h"
#include "torture/process.h"
#include "torture/program/keeper.h"
#include "torture/waiting.h"

namespace raftkv::torture {
namespace {

// The log shares its disk with the nodes, and must not fill it.
constexpr uint64_t kProgramLogBytesMax = 64 << 20;
constexpr size_t kReadBytes = 64 << 10;
// SIGKILL can't end a process of another user, or one that hangs in the kernel.
constexpr double kKillSeconds = 30;

}  // namespace

Status CheckRunnable(const std::string& name) {
  const auto is_program = [](const std::filesystem::path& path) {
    std::error_code error;
    return std::filesystem::is_regular_file(path, error) && access(path.c_str(), X_OK) == 0;
  };
  const bool exists = access(name.c_str(), F_OK) == 0;
  if (name.contains('/')) {
    if (is_program(name)) return Status::Ok();
    return {Code::kNotFound,
            exists ? name + " is not an executable file" : "there is no program " + name};
  }
  const char* const path = std::getenv("PATH");
  std::istringstream folders(path == nullptr ? "/bin:/usr/bin" : path);
  for (std::string folder; std::getline(folders, folder, ':');) {
    if (is_program(std::filesystem::path(folder) / name)) return Status::Ok();
  }
  return {Code::kNotFound, "there is no program '" + name + "' in PATH; " +
                               (exists ? "did you mean ./" + name + "?"
                                       : "for a line of shell, use: -- sh -c 'LINE'")};
}

struct Supervisor::Copy {
  enum class State { kToStart, kRunning, kTerminating, kKilling, kStopped, kFinished };

  int index = 0;
  std::string name;
  State state = State::kToStart;
  Process keeper;
  int output = -1;   // the pipe from its stdout and stderr
  std::string line;  // output that has no line end yet
};

Supervisor::Supervisor(Setup setup, Transcript* transcript)
    : setup_(std::move(setup)), transcript_(transcript), log_(setup_.log_path, std::ios::app) {
  for (int i = 0; i < setup_.copies; ++i) {
    Copy& copy = *copies_.emplace_back(std::make_unique<Copy>());
    copy.index = i;
    copy.name = NameOf(i);
  }
  thread_ = std::thread([this] { Run(); });
}

Supervisor::~Supervisor() {
  for (int i = 0; i < setup_.copies; ++i) Kill(i);
  stop_ = true;
  thread_.join();
}

std::string Supervisor::NameOf(int copy) const {
  if (setup_.copies == 1 || copy < 0) return setup_.name;
  return setup_.name + " " + std::to_string(copy + 1);
}

pid_t Supervisor::KeeperOf(int copy) const { return copies_[copy]->keeper.pid(); }

Supervisor::Exits Supervisor::exits() const {
  const MutexLock lock(&mutex_);
  return exits_;
}

bool Supervisor::IsOver() const {
  const MutexLock lock(&mutex_);
  const auto has_finished = [](const auto& copy) { return copy->state == Copy::State::kFinished; };
  return exits_.code != 0 || !exits_.trouble.ok() || std::ranges::all_of(copies_, has_finished);
}

void Supervisor::Pause(int copy) const {
  // The second pass finds the children that were born during the first.
  for (int pass = 0; pass < 2; ++pass) SignalDescendants(KeeperOf(copy), SIGSTOP);
}

void Supervisor::Resume(int copy) const {
  // Children first, so that no parent sees a stopped child.
  const std::vector<pid_t> pids = DescendantsOf(KeeperOf(copy));
  std::for_each(pids.rbegin(), pids.rend(), [](pid_t pid) { kill(pid, SIGCONT); });
}

void Supervisor::End(int copy, int signal) {
  const MutexLock lock(&mutex_);
  Copy& ending = *copies_[copy];
  if (ending.state == Copy::State::kToStart) ending.state = Copy::State::kStopped;
  if (!ending.keeper.started()) return;
  if (ending.state == Copy::State::kRunning) {
    ending.state = signal == SIGTERM ? Copy::State::kTerminating : Copy::State::kKilling;
  }
  ending.keeper.Signal(signal);
}

bool Supervisor::Kill(int copy) {
  // The signal is repeated because, under nohup, a keeper ignores it until it has set itself up.
  WaitFor(kKillSeconds, [&] {
    End(copy, kKeeperKillSignal);
    return KeeperOf(copy) == 0;
  });
  const MutexLock lock(&mutex_);
  return copies_[copy]->state == Copy::State::kStopped;
}

void Supervisor::Restart(int copy) {
  const MutexLock lock(&mutex_);
  copies_[copy]->state = Copy::State::kToStart;
}

void Supervisor::Stop(double seconds) {
  for (int i = 0; i < setup_.copies; ++i) End(i, SIGTERM);
  const auto runs = [](const auto& copy) { return copy->keeper.started(); };
  WaitFor(seconds, [&] { return std::ranges::none_of(copies_, runs); });
  for (int i = 0; i < setup_.copies; ++i) Kill(i);
}

void Supervisor::Run() {
  while (!stop_) {
    for (const auto& copy : copies_) {
      ReadOutput(copy.get());
      const MutexLock lock(&mutex_);
      if (const std::optional<int> status = copy->keeper.Ended()) OnExit(copy.get(), *status);
      if (copy->state == Copy::State::kToStart) Start(copy.get());
    }
    // This also slows a flood of output, which would take the processors from the nodes.
    std::this_thread::sleep_for(kPollEvery);
  }
}

void Supervisor::Start(Copy* copy) {
  copy->state = Copy::State::kFinished;
  std::array<int, 2> ends{};
  if (pipe2(ends.data(), O_CLOEXEC) != 0) {
    exits_.trouble = SystemError("make a pipe");
    return;
  }
  copy->output = ends[0];
  fcntl(copy->output, F_SETFL, O_NONBLOCK);
  std::vector<std::string> command = {"/proc/self/exe", kKeeperArgument};
  command.insert(command.end(), setup_.command.begin(), setup_.command.end());
  std::vector<std::string> environment = setup_.environment;
  environment.push_back("RAFTKV_COPY=" + std::to_string(copy->index + 1));
  if (const Status started = copy->keeper.Start(command, environment, ends[1]); started.ok()) {
    copy->state = Copy::State::kRunning;
  } else {
    exits_.trouble = started;
  }
}

void Supervisor::OnExit(Copy* copy, int status) {
  while (ReadOutput(copy)) {
  }
  if (!copy->line.empty()) EndLine(copy);
  log_.flush();
  close(std::exchange(copy->output, -1));
  const int code = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
  // With another code, the copy had ended by itself just before the kill.
  const bool was_killed =
      copy->state == Copy::State::kKilling && (code == 128 + SIGKILL || WIFSIGNALED(status));
  const std::string what = copy->name + " exited with code " + std::to_string(code);
  if (was_killed || copy->state == Copy::State::kTerminating) {
    if (!was_killed && code != 0 && code != 128 + SIGTERM) {
      transcript_->AddOutput(NowNs(), "", what + " after SIGTERM, which is not judged");
    }
    copy->state = Copy::State::kStopped;
    return;
  }
  // As output, because with --repeat these lines can be a flood too.
  transcript_->AddOutput(NowNs(), "", what);
  copy->state = code == 0 && repeats_ ? Copy::State::kToStart : Copy::State::kFinished;
  if (code == 0) {
    ++exits_.successes;
  } else if (exits_.code == 0) {
    exits_.code = code;
    exits_.failure = what;
  }
}

bool Supervisor::ReadOutput(Copy* copy) {
  std::array<char, kReadBytes> buffer;
  const ssize_t size = copy->output < 0 ? 0 : read(copy->output, buffer.data(), buffer.size());
  if (size <= 0) return false;
  std::string_view rest(buffer.data(), static_cast<size_t>(size));
  for (size_t end = rest.find('\n'); end != std::string_view::npos; end = rest.find('\n')) {
    copy->line += rest.substr(0, end);
    EndLine(copy);
    rest.remove_prefix(end + 1);
  }
  copy->line += rest;
  if (copy->line.size() >= kReadBytes) EndLine(copy);
  log_.flush();
  return true;
}

void Supervisor::EndLine(Copy* copy) {
  const int64_t now_ns = NowNs();
  transcript_->AddOutput(now_ns, copy->name, copy->line);
  if (log_bytes_ < kProgramLogBytesMax) {
    const std::string text = FormatLine({now_ns, copy->name, copy->line});
    log_ << text << '\n';
    log_bytes_ += text.size() + 1;
    if (log_bytes_ >= kProgramLogBytesMax) log_ << "(further output is not logged)\n";
  }
  copy->line.clear();
}

}  // namespace raftkv::torture
