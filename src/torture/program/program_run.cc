#include "torture/program/program_run.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <utility>

#include "common/text.h"
#include "torture/waiting.h"

namespace raftkv::torture {
namespace {

constexpr double kFirstCallHintSeconds = 10;
// After the last fault, the program gets this long for its retries.
constexpr double kRecoverySeconds = 2;
constexpr double kTerminateSeconds = 10;

}  // namespace

ProgramRun::ProgramRun(Options options, Transcript* transcript,
                       const std::atomic<bool>* interrupted)
    : options_(std::move(options)), transcript_(transcript), interrupted_(*interrupted) {}

void ProgramRun::Say(const std::string& text) { transcript_->AddEvent(NowNs(), text); }

Status ProgramRun::Prepare(Cluster* cluster) {
  std::error_code error;
  std::filesystem::create_directories(StateDirectory(), error);
  if (error || !std::filesystem::is_empty(StateDirectory(), error)) {
    return {Code::kAlreadyExists, StateDirectory() + " can't be made, or is not empty"};
  }
  if (!std::ofstream(LogPath())) return SystemError("make " + LogPath());
  return proxy_.Open(cluster);
}

Supervisor::Setup ProgramRun::SetupOf(const std::string& name,
                                      const std::vector<std::string>& command) const {
  const std::string endpoints = Join(proxy_.endpoints(), ",");
  const std::string urls = "http://" + Join(proxy_.endpoints(), ",http://");
  return {.name = name,
          .command = command,
          .environment = {"RAFTKV_ENDPOINTS=" + endpoints, "RAFTKV_URLS=" + urls,
                          "RAFTKVCTL_ENDPOINTS=" + urls, "ETCDCTL_ENDPOINTS=" + urls,
                          "ETCD_ENDPOINTS=" + urls, "RAFTKV_STATE_DIR=" + StateDirectory(),
                          // Buffered lines would get wrong times, and be lost in a kill.
                          "PYTHONUNBUFFERED=1"},
          .log_path = LogPath()};
}

void ProgramRun::Start(const Cluster& cluster, Historian* historian,
                       const std::vector<std::string>& reserved) {
  proxy_.With(&Traffic::Protect, reserved,
              [historian] { return historian->PrepareForCompaction(); });
  Supervisor::Setup setup = SetupOf("program", options_.command);
  setup.copies = options_.copies;
  setup.repeats = options_.repeat;
  Say("the program starts with " + setup.environment[0]);
  program_.emplace(std::move(setup), transcript_);
  proxy_.TellApart(options_.copies, [this](int copy) { return program_->KeeperOf(copy); });
  faults_.emplace(options_,
                  ProgramFaults::Parts{.program = &*program_,
                                       .proxy = &proxy_,
                                       .historian = historian,
                                       .endpoints = cluster.Endpoints(),
                                       .say = [this](const std::string& text) { Say(text); },
                                       .is_over = [this] { return IsOver(); }});
}

void ProgramRun::WaitForFirstCall() {
  const auto is_done = [&] { return IsOver() || proxy_.With(&Traffic::use).calls > 0; };
  if (WaitFor(std::min(kFirstCallHintSeconds, options_.seconds), is_done)) return;
  Say("the program has not called the store yet; does it use RAFTKV_ENDPOINTS?");
  WaitFor(options_.seconds - kFirstCallHintSeconds, is_done);
}

bool ProgramRun::IsOver() { return interrupted_ || program_->IsOver() || HasInterfered(); }

ProgramReport ProgramRun::Finish(bool store_serves) {
  ProgramReport report;
  report.has_ended_early = program_->IsOver();
  // Without a check, only the exit code of the present run can tell what the last faults did.
  const bool needs_exit = options_.repeat && options_.check.empty();
  if (needs_exit) program_->StopRepeating();
  if (needs_exit && !IsOver()) Say("waiting for the program to exit");
  if (store_serves)
    WaitFor(needs_exit ? options_.check_seconds : kRecoverySeconds, [&] { return IsOver(); });
  const bool is_unjudged = needs_exit && store_serves && !IsOver();
  if (!program_->IsOver()) Say("stopping the program");
  program_->Stop(kTerminateSeconds);
  const Supervisor::Exits exits = program_->exits();
  report.successes = exits.successes;
  report.failure = exits.failure;
  report.trouble =
      is_unjudged ? "the program did not exit within --check-time-s, so nothing judged its last run"
                  : exits.trouble.message();
  report.misses = faults_->misses();
  // Before the check, whose calls must not pass for the program's.
  report.use = proxy_.With(&Traffic::use);
  const bool has_result = store_serves && exits.code == 0 && exits.trouble.ok() &&
                          report.use.calls > 0 && !interrupted_ && !HasInterfered();
  if (has_result && !options_.check.empty()) RunCheck(&report);
  report.use.interference = proxy_.With(&Traffic::use).interference;
  return report;
}

void ProgramRun::RunCheck(ProgramReport* report) {
  Say("running the check");
  const Supervisor check(SetupOf("check", {"/bin/sh", "-c", options_.check}), transcript_);
  if (!WaitFor(options_.check_seconds, [&] { return interrupted_ || check.IsOver(); })) {
    report->trouble = "--check did not end within --check-time-s";
    return;
  }
  const Supervisor::Exits exits = check.exits();
  report->has_passed_check = exits.successes > 0;
  // A shell exits with these if it can't find or execute a command.
  if (exits.code == 126 || exits.code == 127) {
    report->trouble = "the shell could not run --check";
  } else {
    report->failure = exits.failure;
    report->trouble = exits.trouble.message();
  }
}

}  // namespace raftkv::torture
