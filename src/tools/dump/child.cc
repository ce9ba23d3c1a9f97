#include "tools/dump/child.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <iterator>
#include <new>
#include <string_view>
#include <utility>

#include <fmt/core.h>

#include "common/check.h"
#include "common/files/new_file.h"
#include "tools/support/progress.h"

namespace raftkv::tools::dump {
namespace {

constexpr int kCrashSignals[] = {SIGABRT, SIGSEGV, SIGBUS, SIGFPE, SIGILL};

// The child's report, for its crash handler.
Report* g_report = nullptr;

// The child, for the signals that this process passes on to it.
volatile sig_atomic_t g_child = 0;

void PassOnSignal(int signal_number) {
  if (g_child > 0) kill(g_child, signal_number);
}

// Writes what is buffered. Write to a file descriptor is async-signal-safe; the buffer is not being
// changed, since the thread that changes it is either the one that crashed, inside RocksDB, or
// waits for it. Should that be wrong the process dies a second time, as it was about to anyway.
void OnCrash(int signal_number) {
  signal(signal_number, SIG_DFL);
  if (g_report != nullptr) g_report->Flush();
  raise(signal_number);
}

int RunWithReport(const Output& output, ReportState* state,
                  const std::function<int(Report*)>& work) {
  Report report(output, state);
  g_report = &report;
  for (const int crash : kCrashSignals) signal(crash, OnCrash);
  int code = work(&report);
  // A command that could not run prints no empty JSON document, but closes one that it has begun.
  if (code != kExitCouldNotRun || report.begun()) report.Finish();
  if (!report.Flush()) {
    std::fprintf(stderr, "raftkv-dump: the output could not be written: %s\n",
                 std::strerror(errno));
    code = kExitCouldNotRun;
  }
  g_report = nullptr;
  std::fflush(stderr);
  return code;
}

// Reads what the child writes to standard error until it closes it, and passes it on if wanted;
// returns the last line.
std::string LastLine(int from, bool pass_on) {
  std::string line;
  std::string last;
  char bytes[4096];
  for (;;) {
    const ssize_t n = read(from, bytes, sizeof(bytes));
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) break;
    if (pass_on) {
      const std::string_view text(bytes, static_cast<size_t>(n));
      WriteBesideProgress(STDERR_FILENO, text, [text] { WriteAll(STDERR_FILENO, text); });
    }
    for (ssize_t i = 0; i < n; ++i) {
      if (bytes[i] != '\n') {
        line.push_back(bytes[i]);
      } else if (!line.empty()) {
        last = std::exchange(line, "");
      }
    }
  }
  return line.empty() ? last : line;
}

// While it lives, what should end the process ends the child, and this process lives on to clean
// up.
class SignalsPassedOn {
 public:
  SignalsPassedOn() {
    for (size_t i = 0; i < std::size(kSignals); ++i) old_[i] = signal(kSignals[i], PassOnSignal);
    // The child dies of a reader that went away; what is left to write here may fail.
    old_pipe_ = signal(SIGPIPE, SIG_IGN);
  }
  ~SignalsPassedOn() { Restore(); }
  SignalsPassedOn(const SignalsPassedOn&) = delete;
  SignalsPassedOn& operator=(const SignalsPassedOn&) = delete;

  void Restore() const {
    for (size_t i = 0; i < std::size(kSignals); ++i) signal(kSignals[i], old_[i]);
    signal(SIGPIPE, old_pipe_);
  }

 private:
  static constexpr int kSignals[] = {SIGINT, SIGTERM, SIGHUP};
  sighandler_t old_[std::size(kSignals)];
  sighandler_t old_pipe_;
};

// All of a file in memory.
std::string ReadAll(int fd) {
  std::string out;
  char bytes[4096];
  for (ssize_t n; (n = pread(fd, bytes, sizeof(bytes), static_cast<off_t>(out.size()))) > 0;) {
    out.append(bytes, static_cast<size_t>(n));
  }
  return out;
}

// Ended from outside, not by what it read.
bool WasStopped(int signal_number) {
  return signal_number == SIGINT || signal_number == SIGTERM || signal_number == SIGHUP ||
         signal_number == SIGPIPE;
}

// Memory that this process and its children share.
class SharedState {
 public:
  SharedState()
      : memory_(mmap(nullptr, sizeof(ReportState), PROT_READ | PROT_WRITE,
                     MAP_SHARED | MAP_ANONYMOUS, -1, 0)) {
    RAFTKV_CHECK(memory_ != MAP_FAILED, std::strerror(errno));
    new (memory_) ReportState();
  }
  ~SharedState() { munmap(memory_, sizeof(ReportState)); }
  SharedState(const SharedState&) = delete;
  SharedState& operator=(const SharedState&) = delete;

  ReportState* get() { return static_cast<ReportState*>(memory_); }

 private:
  void* const memory_;
};

struct ChildEnd {
  int status = 0;          // as waitpid gives it
  std::string last_words;  // its last line on standard error

  std::string CrashText() const {
    return fmt::format("reading the directory ended in a crash ({}): {}",
                       strsignal(WTERMSIG(status)), last_words.empty() ? "no message" : last_words);
  }
};

// Runs `work` in a child, which exits with its result, and waits for that.
StatusOr<ChildEnd> ForkAndWait(bool passes_on_stderr, const std::function<int()>& work) {
  int pipe_fds[2];
  if (pipe2(pipe_fds, O_CLOEXEC) != 0) {
    return Status(Code::kIoError, std::string("no pipe: ") + std::strerror(errno));
  }
  std::fflush(nullptr);
  const pid_t child = fork();
  if (child == 0) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    dup2(pipe_fds[1], STDERR_FILENO);
    for (const int fd : pipe_fds) close(fd);
    _exit(work());
  }
  const Status forked = child < 0 ? SystemError("fork") : Status::Ok();
  g_child = child;
  close(pipe_fds[1]);
  ChildEnd end{.last_words = LastLine(pipe_fds[0], passes_on_stderr)};
  close(pipe_fds[0]);
  RAFTKV_RETURN_IF_ERROR(forked);
  while (waitpid(child, &end.status, 0) < 0 && errno == EINTR) {
  }
  g_child = 0;
  return end;
}

}  // namespace

int RunInChild(Output output, const std::function<int(Report*)>& work) {
  SharedState state;
  const SignalsPassedOn signals;
  const StatusOr<ChildEnd> end = ForkAndWait(/*passes_on_stderr=*/true, [&] {
    signals.Restore();
    return RunWithReport(output, state.get(), work);
  });
  if (!end.ok()) {
    std::fprintf(stderr, "raftkv-dump: %s\n", end.status().message().c_str());
    return kExitCouldNotRun;
  }
  if (WIFEXITED(end->status)) return WEXITSTATUS(end->status);
  if (WasStopped(WTERMSIG(end->status))) return kExitCouldNotRun;
  Report report(output, state.get());
  report.Problem(end->CrashText());
  report.Finish();
  return kExitProblems;
}

Status CollectFromChild(const std::function<Code(int fd)>& work, std::string* written) {
  // The result goes through a file in memory, so that there is one pipe to wait for.
  const int fd = memfd_create("raftkv-dump", MFD_CLOEXEC);
  if (fd < 0) return Status(Code::kIoError, std::string("no memory file: ") + std::strerror(errno));
  const StatusOr<ChildEnd> end = ForkAndWait(/*passes_on_stderr=*/false, [&] {
    // The crash is for the caller to report, and what its parent has buffered is not ours to write.
    for (const int crash : kCrashSignals) signal(crash, SIG_DFL);
    return static_cast<int>(work(fd));
  });
  *written = ReadAll(fd);
  close(fd);
  RAFTKV_RETURN_IF_ERROR(end.status());
  if (WIFSIGNALED(end->status) && WTERMSIG(end->status) == SIGKILL)
    return Status(Code::kUnavailable, "a child process was killed, perhaps for lack of memory");
  if (!WIFEXITED(end->status)) return Status(Code::kCorruption, end->CrashText());
  const auto code = static_cast<Code>(WEXITSTATUS(end->status));
  return code == Code::kOk ? Status::Ok() : Status(code, *written);
}

StatusOr<std::string> CallInChild(const std::function<StatusOr<std::string>()>& work) {
  const auto write_result = [&](int fd) {
    const StatusOr<std::string> result = work();
    const std::string& bytes = result.ok() ? *result : result.status().message();
    return WriteAll(fd, bytes) ? result.status().code() : Code::kIoError;
  };
  std::string written;
  RAFTKV_RETURN_IF_ERROR(CollectFromChild(write_result, &written));
  return written;
}

// A message may name a file by any bytes, so the result does not travel as JSON text.
StatusOr<Json> CallInChildForJson(const std::function<StatusOr<Json>()>& work) {
  const auto pack = [&]() -> StatusOr<std::string> {
    RAFTKV_ASSIGN_OR_RETURN(const Json json, work());
    std::string bytes;
    Json::to_cbor(json, bytes);
    return bytes;
  };
  RAFTKV_ASSIGN_OR_RETURN(const std::string packed, CallInChild(pack));
  return Json::from_cbor(packed);
}

}  // namespace raftkv::tools::dump
