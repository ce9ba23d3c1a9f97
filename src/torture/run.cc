#include "torture/run.h"

#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <thread>
#include <utility>

#include "check/history_file.h"
#include "check/picture.h"
#include "tools/support/text.h"
#include "torture/backup/backup_proof.h"
#include "torture/clients/data_writers.h"
#include "torture/clients/observer.h"
#include "torture/clients/recorder.h"
#include "torture/clients/workload.h"
#include "torture/cluster.h"
#include "torture/faults/nemesis.h"
#include "torture/judges/stream_proof.h"
#include "torture/program/program_run.h"
#include "torture/reports/machine.h"
#include "torture/reports/progress.h"
#include "torture/reports/report.h"
#include "torture/reports/wording.h"
#include "torture/room.h"
#include "torture/security.h"
#include "torture/waiting.h"

namespace raftkv::torture {
namespace {

namespace fs = std::filesystem;
using std::chrono::steady_clock;

constexpr double kStartSeconds = 60;
constexpr double kSettleSeconds = 60;
// Of so many operations of a client one is a write, if it is to get on at all.
constexpr double kOperationsWithAWrite = 20;
// With more, the small disk of the fault `disk` would take too much memory.
constexpr uint64_t kPreloadOnSmallDiskMax = 64 << 20;
constexpr char kShimName[] = "raftkv-torture-shim.so";
constexpr char kDiskName[] = "raftkv-torture-disk";
constexpr char kCallerName[] = "raftkv-torture-caller.so";
constexpr char kSlowDiskName[] = "raftkv-torture-slow-disk.so";

std::atomic<bool> interrupted{false};

void OnSignal(int) { interrupted = true; }

steady_clock::time_point After(double seconds) {
  return steady_clock::now() +
         std::chrono::duration_cast<steady_clock::duration>(std::chrono::duration<double>(seconds));
}

void PrintLine(const TranscriptLine& line) {
  std::printf("%s\n", FormatLine(line).c_str());
  std::fflush(stdout);
}

bool WriteFile(const std::string& path, const std::string& bytes) {
  std::ofstream file(path, std::ios::binary | std::ios::trunc);
  file << bytes;
  file.close();
  if (file.fail()) std::fprintf(stderr, "raftkv-torture: can't write %s\n", path.c_str());
  return !file.fail();
}

class TortureRun {
 public:
  explicit TortureRun(Options options) { report_.options = std::move(options); }

  int Go() {
    if (const Status made = Prepare(); !made.ok()) return CouldNotRun(made);
    is_started_ = true;
    if (const Status started = Start(); !started.ok()) {
      if (started.code() == Code::kCancelled) return CouldNotRun(started, kExitNotProven);
      // Of a cluster that is there, a wrong address is likelier than a busy machine.
      const std::optional<std::string> hindrance = cluster_ ? Hindrance(started) : std::nullopt;
      if (!hindrance) return CouldNotRun(started);
      return CouldNotRun({started.code(), "NOT PROVEN: " + Explained(*hindrance, started)},
                         kExitNotProven);
    }
    Break();
    Settle();
    if (!AreChecksSpoiled()) Judge();
    return Finish();
  }

 private:
  Options& options() { return report_.options; }

  // Prints a line for people, with the time. Thread-safe.
  void Say(const std::string& line) { transcript_.AddEvent(NowNs(), line); }
  auto Sayer() { return std::bind_front(&TortureRun::Say, this); }

  // Returns whether the user's program has changed what the store's checks rely on.
  bool AreChecksSpoiled() { return program_ && program_->HasInterfered(); }

  int CouldNotRun(const Status& status, int code = kExitCouldNotRun) {
    std::fprintf(stderr, "raftkv-torture: %s\n", status.message().c_str());
    cluster_.reset();
    std::error_code error;
    if (!temporary_.empty() && !is_started_) fs::remove_all(temporary_, error);
    return code;
  }

  void Problem(const std::string& what) {
    if (AreChecksSpoiled()) return;
    Say("PROBLEM: " + what);
    report_.problems.push_back(what);
  }

  const Network* network() { return cluster_ ? &cluster_->network() : nullptr; }

  // What makes `status` no fault of the nodes, where its own words don't say it; nothing if it is
  // one.
  std::optional<std::string> Hindrance(const Status& status) {
    if (status.code() == Code::kIoError || status.code() == Code::kResourceExhausted) return "";
    if (status.code() != Code::kDeadlineExceeded) return std::nullopt;
    if (const Status room = CheckRoom(options().directory); cluster_ && !room.ok())
      return room.message();
    const std::string why = WhyLate(meter_->Use());
    return why.empty() ? std::nullopt : std::optional(why);
  }

  static std::string Explained(const std::string& hindrance, const Status& status) {
    return hindrance + (hindrance.empty() ? "" : "; so ") + status.message();
  }

  // Reports work that the whole run did not get done. It is the nodes' fault only if the run had
  // its full time, on a machine that kept up.
  void NeverDone(const std::string& what) {
    const bool had_its_chance =
        report_.hindrances.empty() && !report_.interrupted && WhyLate(report_.machine).empty();
    if (had_its_chance) return Problem(what);
    report_.hindrances.push_back(what);
  }

  // Of what did not go well: a problem of the nodes, or not theirs.
  void WentWrong(const Status& status) {
    const std::optional<std::string> hindrance = Hindrance(status);
    if (!hindrance) return Problem(status.message());
    report_.hindrances.push_back(Explained(*hindrance, status));
    Say("the run ends: " + report_.hindrances.back());
  }

  bool all_well() const { return report_.problems.empty() && report_.hindrances.empty(); }

  // "All" means all that can be had; one that was asked for by name must be.
  Status LeaveOut(Fault fault, const std::string& why) {
    if (options().named.contains(fault) || (fault == Fault::kPower && options().lying_disk)) {
      return {Code::kInvalidArgument, "--faults " + FaultName(fault) + ": " + why};
    }
    if (options().faults.erase(fault) > 0) {
      report_.left_out.push_back(FaultName(fault) + ": " + why);
    }
    return Status::Ok();
  }

  Status Prepare() {
    struct sigaction action{};
    action.sa_handler = OnSignal;
    sigaction(SIGINT, &action, nullptr);
    sigaction(SIGTERM, &action, nullptr);
    signal(SIGPIPE, SIG_IGN);
    AllowAllDescriptors();
    const bool is_temporary = options().directory.empty();
    RAFTKV_RETURN_IF_ERROR(MakeDirectory(&options()));
    if (is_temporary) temporary_ = options().directory;
    if (options().history.empty()) options().history = options().directory + "/history.jsonl";
    if (options().report.empty()) options().report = options().directory + "/report";
    report_.history = options().history;
    RAFTKV_ASSIGN_OR_RETURN(recorder_, Recorder::Make(options().history));
    return options().endpoints.empty() ? MakeCluster() : Status::Ok();
  }

  // The path of the library that `faults` want; empty if none of them is made. Without the library
  // they are left out.
  StatusOr<std::string> Library(const std::string& name, const std::vector<Fault>& faults) {
    std::string path = ProgramDirectory() + "/" + name;
    const bool is_there = access(path.c_str(), R_OK) == 0;
    bool wanted = false;
    for (const Fault fault : faults) {
      if (!is_there) {
        RAFTKV_RETURN_IF_ERROR(LeaveOut(fault, "there is no " + name + " beside this program"));
      }
      wanted = wanted || options().faults.contains(fault);
    }
    return wanted ? path : "";
  }

  Status FitToProgram() {
    RAFTKV_RETURN_IF_ERROR(CheckRunnable(options().command[0]));
    if (!options().named.contains(Fault::kDisk)) {
      RAFTKV_RETURN_IF_ERROR(
          LeaveOut(Fault::kDisk, "the program's data may not fit its small disk"));
    }
    if (!options().check.empty() || options().faults.size() == 1) return Status::Ok();
    return LeaveOut(Fault::kKillProgram,
                    "a killed program can't report what other faults did to it; add --check");
  }

  Status MakeCluster() {
    if (!options().command.empty()) RAFTKV_RETURN_IF_ERROR(FitToProgram());
    RAFTKV_RETURN_IF_ERROR(CheckRoom(options().directory));
    RAFTKV_RETURN_IF_ERROR(FitPreload(&options(), Sayer()));
    if (options().preload_bytes > kPreloadOnSmallDiskMax) {
      RAFTKV_RETURN_IF_ERROR(
          LeaveOut(Fault::kDisk, "its disk is in memory, so --preload-bytes may be 64MiB at most"));
    }
    if (options().raftkvd.empty()) options().raftkvd = ProgramDirectory() + "/raftkvd";
    if (options().is_raftkv() && access(options().raftkvd.c_str(), X_OK) != 0) {
      return {Code::kNotFound, "there is no program " + options().raftkvd + " (--raftkvd)"};
    }
    if (options().nodes == 1) {
      for (const Fault fault : {Fault::kCut, Fault::kDelay, Fault::kThin}) {
        RAFTKV_RETURN_IF_ERROR(LeaveOut(fault, "one node has no links"));
      }
      RAFTKV_RETURN_IF_ERROR(LeaveOut(Fault::kWipe, "one node has nobody to join"));
    }
    NodeLibraries libraries;
    RAFTKV_ASSIGN_OR_RETURN(libraries.shim, Library(kShimName, {Fault::kPower, Fault::kClock}));
    RAFTKV_ASSIGN_OR_RETURN(libraries.caller,
                            Library(kCallerName, {Fault::kCut, Fault::kDelay, Fault::kThin}));
    libraries.shim = Preloadable(libraries.shim);
    libraries.caller = Preloadable(libraries.caller);
    const std::vector<Fault> need_fuse = {Fault::kPower, Fault::kSlow, Fault::kHang};
    if (options().is_raftkv()) {
      RAFTKV_ASSIGN_OR_RETURN(libraries.slow_disk,
                              Library(kSlowDiskName, {Fault::kSlow, Fault::kHang}));
      libraries.slow_disk = Preloadable(libraries.slow_disk);
    } else {
      RAFTKV_ASSIGN_OR_RETURN(libraries.disk, Library(kDiskName, need_fuse));
    }
    RAFTKV_RETURN_IF_ERROR(PrepareBackup());
    Options of_nodes = options();
    if (backup_) of_nodes.node_flags = backup_->NodeFlags();
    RAFTKV_ASSIGN_OR_RETURN(cluster_, Cluster::Make(of_nodes, options().directory, libraries));
    if (const Status mounted = cluster_->TryDisk(); !mounted.ok()) {
      for (const Fault fault : need_fuse)
        RAFTKV_RETURN_IF_ERROR(LeaveOut(fault, mounted.message()));
    }
    if (!options().command.empty()) {
      program_ = std::make_unique<ProgramRun>(options(), &transcript_, &interrupted);
      RAFTKV_RETURN_IF_ERROR(program_->Prepare(cluster_.get()));
    }
    if (options().secure) {
      RAFTKV_ASSIGN_OR_RETURN(security_, Security::Make(options().directory + "/certificates"));
      cluster_->UseTls(security_->NodeFlags());
    }
    if (cluster_->small_disk() >= 0) return Status::Ok();
    return LeaveOut(Fault::kDisk, "this user may not mount a tmpfs");
  }

  // A run goes on without a backup that can't be had, unless --restores asks for it.
  Status PrepareBackup() {
    if (!options().is_raftkv() || options().no_backup) return Status::Ok();
    StatusOr<BackupTools> tools =
        options().HasNodeFlag("--backup-to")
            ? Status(Code::kNotFound, "--node-flag names a place of its own")
            : BackupTools::Make(options().raftkvd, ProgramDirectory(), options().directory);
    if (tools.ok()) {
      backup_.emplace(options(), std::move(*tools));
      report_.backup.is_kept = true;
      return Status::Ok();
    }
    if (tools.status().code() != Code::kNotFound) return tools.status();
    report_.backup.why_not = tools.status().message();
    if (options().restores == 0) return Status::Ok();
    return {Code::kInvalidArgument, "--restores: " + report_.backup.why_not};
  }

  Status Start() {
    meter_.emplace(network());
    Say("seed " + std::to_string(options().seed) + ", in " + options().directory);
    std::vector<std::string> names = options().endpoints;
    endpoints_ = options().endpoints;
    if (cluster_) {
      endpoints_ = cluster_->Endpoints();
      for (int i = 0; i < cluster_->size(); ++i) {
        names.push_back(cluster_->node(i).name);
        RAFTKV_RETURN_IF_ERROR(cluster_->Start(i));
      }
    }
    const Status serving = WaitUntilAllServe(endpoints_, kStartSeconds, [&] { return Watch(); });
    if (!serving.ok()) {
      if (!cluster_ || serving.code() != Code::kDeadlineExceeded) return serving;
      return serving.WithMessage(serving.message() + "\n" + cluster_->LogTail(0));
    }
    if (cluster_ && !options().is_raftkv() && !cluster_->HasMovableClock(0)) {
      RAFTKV_RETURN_IF_ERROR(
          LeaveOut(Fault::kClock, "the nodes must be linked dynamically for it"));
    }
    for (const std::string& left_out : report_.left_out) Say("left out: " + left_out);
    workload_ = std::make_unique<Workload>(options(), endpoints_, recorder_.get());
    RAFTKV_RETURN_IF_ERROR(Preload());
    observer_ =
        std::make_unique<Observer>(endpoints_, names, options().faults.contains(Fault::kPower));
    if (security_) {
      RAFTKV_RETURN_IF_ERROR(
          security_->Start(endpoints_, workload_->prefix(), options().seed * 1000039));
    }
    RAFTKV_ASSIGN_OR_RETURN(
        streams_, StreamProof::Start(options(), endpoints_, workload_->prefix(), recorder_.get()));
    workload_->Start();
    data_->Start();
    return Status::Ok();
  }

  Status Preload() {
    data_ = std::make_unique<DataWriters>(options(), endpoints_, workload_->prefix());
    auto say_at = steady_clock::now() + kSayEvery;
    const auto bytes = [&] { return tools::HumanBytes(data_->report().bytes); };
    RAFTKV_RETURN_IF_ERROR(data_->Preload(kStartSeconds, [&]() -> Status {
      if (interrupted) return {Code::kCancelled, "NOT PROVEN: the run was interrupted"};
      if (steady_clock::now() > say_at) {
        Say("preloading: " + bytes() + " so far");
        say_at = steady_clock::now() + kSayEvery;
      }
      return Watch();
    }));
    if (cluster_ && options().is_raftkv()) {
      std::vector<std::string> directories;
      for (int i = 0; i < cluster_->size(); ++i) directories.push_back(cluster_->node(i).directory);
      store_meter_.emplace(directories);
    }
    if (options().preload_bytes > 0) Say("preloaded " + bytes() + " under " + data_->prefix());
    return Status::Ok();
  }

  void CountStoreActivity() {
    if (store_meter_) report_.store = store_meter_->Read();
  }

  Status Watch() { return cluster_ ? cluster_->CheckRunning() : Status::Ok(); }

  void Break() {
    const Progress progress(recorder_.get(), Sayer());
    const auto deadline = After(options().seconds);
    if (!cluster_) {
      WaitFor(options().seconds, [&] { return interrupted || !recorder_->malformed().empty(); });
      report_.interrupted = interrupted && steady_clock::now() < deadline;
      return;
    }
    meter_.emplace(network());
    if (program_) {
      program_->Start(*cluster_, streams_->historian(), {workload_->prefix(), data_->prefix()});
      program_->WaitForFirstCall();
    }
    Nemesis nemesis(options(), cluster_.get(), recorder_.get(), Sayer(),
                    program_ ? program_->faults() : nullptr);
    while (!interrupted && all_well() && recorder_->malformed().empty() &&
           steady_clock::now() < deadline) {
      if (program_ && (program_->IsOver() || nemesis.HasDoneRounds())) break;
      if (const Status round = nemesis.Round(deadline); !round.ok()) WentWrong(round);
      CountStoreActivity();
    }
    report_.machine = meter_->Use();
    report_.interrupted = interrupted && steady_clock::now() < deadline;
    report_.faults = nemesis.faults();
    report_.power = nemesis.power();
    report_.calm = nemesis.calm();
  }

  // The faults are over: everything must come back, and be the same everywhere.
  void Settle() {
    Say("the faults are over");
    meter_.emplace(network());
    streams_->OnFaultsOver();
    const bool serves = Proven(cluster_ ? cluster_->Heal() : Status::Ok()) && !AreChecksSpoiled() &&
                        Proven(WaitForProgress());
    if (program_) FinishProgram(serves);
    if (serves && !AreChecksSpoiled()) {
      workload_->Stop();
      data_->Stop();
      (void)(Proven(workload_->ReadAll()) && Proven(data_->ReadAll(kSettleSeconds)) &&
             Proven(streams_->EndLeases(kSettleSeconds)) &&
             Proven(streams_->EndWatches(kSettleSeconds)) && options().is_raftkv() &&
             Proven(CompareHashes(endpoints_, kSettleSeconds)) && backup_ &&
             Proven(backup_->WaitUntilItHas(streams_->history().last, kSettleSeconds)));
    }
    workload_->Stop();
    data_->Stop();
    streams_->Stop();
    observer_->Stop();
    if (security_) security_->Stop();
    // Before the nodes stop, which makes them flush.
    CountStoreActivity();
    report_.data = data_->report();
    for (const std::string& wrong : report_.data.wrong) Problem(wrong);
    for (const std::string& malformed : recorder_->malformed()) Problem(malformed);
    // etcd reads its term and its leader one after the other, so they need not belong together.
    if (options().is_raftkv() && !observer_->two_leaders().empty())
      Problem(observer_->two_leaders());
    // Only raftkv promises this, and only on a disk that keeps what it has synced.
    const std::string& went_back = observer_->revisions().problem();
    if (cluster_ && options().is_raftkv() && !options().lying_disk && !went_back.empty())
      Problem(went_back);
    report_.seconds = static_cast<double>(NowNs()) / 1e9;
    if (cluster_ && Proven(cluster_->CheckRunning()) && options().is_raftkv())
      (void)Proven(cluster_->Stop());
    if (cluster_) report_.ended_by_full_disk = cluster_->ended_by_full_disk();
    (void)Proven(recorder_->Close());
    report_.leaders = observer_->leader_changes();
    report_.timeline = recorder_->seconds();
    report_.errors = recorder_->errors();
    if (!security_) return;
    Say("users, roles and passwords changed " + Counted(security_->changes(), "time"));
    if (security_->changes() == 0) NeverDone("users could not be changed");
    for (const auto& [error, times] : report_.errors) {
      if (IsRefusal(error)) Problem("the load was refused what it may do: " + error);
    }
  }

  void FinishProgram(bool store_serves) {
    report_.program = program_->Finish(store_serves);
    for (std::string& line : LeaveOutFaultsWithoutTarget(report_.program->use, &options())) {
      report_.left_out.push_back(std::move(line));
    }
    Say("checking the store");
  }

  // Every node serves, and every client gets a write through.
  Status WaitForProgress() {
    std::map<std::string, ClientProgress> before = recorder_->clients();
    RAFTKV_RETURN_IF_ERROR(WaitUntilAllServe(endpoints_, kSettleSeconds, [&] { return Watch(); }));
    const auto deadline =
        After(kSettleSeconds + kOperationsWithAWrite * options().clients / options().rate);
    for (int i = 0; i < options().clients;) {
      const std::string name = Workload::ClientName(i);
      std::map<std::string, ClientProgress> now = recorder_->clients();
      if (now[name].writes_ok > before[name].writes_ok) {
        ++i;
        continue;
      }
      if (steady_clock::now() > deadline) {
        return {Code::kDeadlineExceeded, "client " + name + " got no write through after the " +
                                             "faults; its last error: " + now[name].last_error};
      }
      std::this_thread::sleep_for(std::chrono::milliseconds(20));
    }
    return Status::Ok();
  }

  // Whether all went well so far; what comes after something that did not proves nothing.
  bool Proven(const Status& status) {
    if (!all_well()) return false;
    if (!status.ok()) WentWrong(status);
    return status.ok();
  }

  void Judge() {
    check::History history = recorder_->TakeHistory();
    report_.operations = history.size();
    report_.writes = CountWrites(streams_->history(), history);
    if (report_.writes.lost > 0) {
      Problem("an acknowledged write was lost: " + report_.writes.first_lost);
    }
    if (recorder_->ok() == 0) return NeverDone("no operation succeeded: nothing was checked");
    Say("checking watches and leases");
    report_.streams = streams_->Judge(history);
    for (const std::string& wrong : report_.streams.wrong) Problem(wrong);
    if (backup_ && all_well()) JudgeBackup(history);
    Say("checking " + Counted(history.size(), "operation"));
    check::ExpandRanges(&history);
    check::CheckOptions options;
    options.time_max =
        std::chrono::milliseconds(static_cast<int64_t>(report_.options.check_seconds * 1000));
    options.memory_bytes = report_.options.check_megabytes << 20;
    const auto begin = steady_clock::now();
    report_.check = check::Check(history, options);
    report_.check_seconds = std::chrono::duration<double>(steady_clock::now() - begin).count();
    report_.checked = true;
    if (report_.check.verdict != check::Verdict::kIllegal) return;
    for (const check::Violation& violation : report_.check.violations) {
      std::printf("%s\n", violation.why.c_str());
      for (const size_t i : violation.ops) {
        const int64_t zero = history[violation.ops[0]].invoke_ns;
        std::printf("  %s\n", check::Describe(history[i], zero).c_str());
      }
    }
    WriteFile(report_.options.report + ".violation.html",
              check::Picture(history, report_.check, report_.history));
  }

  void JudgeBackup(const check::History& operations) {
    Say("restoring the backup");
    meter_.emplace(network());
    const Status judged = backup_->Judge(
        {workload_->prefix(), streams_->history(), operations, report_.faults}, &report_.backup);
    for (const std::string& wrong : report_.backup.wrong) Problem(wrong);
    if (!judged.ok()) WentWrong(judged);
  }

  int Finish() {
    if (program_) report_.program->transcript = transcript_.TakeLines();
    const std::string text = TextReport(report_);
    const bool written = WriteFile(options().report + ".txt", text + TimelineText(report_)) &&
                         WriteFile(options().report + ".json", JsonReport(report_)) &&
                         WriteFile(options().report + ".html", HtmlReport(report_));
    std::printf("%s", text.c_str());
    cluster_.reset();  // before its directory: a small disk is mounted in it
    const int code = ExitCode(report_);
    std::error_code error;
    const bool wanted =
        options().history.starts_with(temporary_) || options().report.starts_with(temporary_);
    if (!temporary_.empty() && code == 0) {
      // The reports are what one wants to look at; the data has done its duty.
      for (int i = 1; i <= options().nodes; ++i) {
        for (const char* ending : {"", ".undo", ".clock", ".delays"}) {
          fs::remove_all(temporary_ + "/n" + std::to_string(i) + ending, error);
        }
      }
      if (backup_) fs::remove_all(backup_->home(), error);
      if (!wanted) fs::remove_all(temporary_, error);
    }
    if (fs::exists(options().report + ".html", error)) {
      std::printf("report: %s.html\n", options().report.c_str());
    }
    return written ? code : kExitCouldNotRun;
  }

  Report report_;
  Transcript transcript_{PrintLine};
  std::string temporary_;    // empty: the directory is the user's
  bool is_started_ = false;  // there may be something to look at
  std::vector<std::string> endpoints_;
  std::optional<MachineMeter> meter_;  // of this part of the run
  std::unique_ptr<Recorder> recorder_;
  std::unique_ptr<Cluster> cluster_;
  std::unique_ptr<Security> security_;  // null: no TLS, no users
  std::optional<BackupProof> backup_;
  std::unique_ptr<Observer> observer_;
  std::unique_ptr<Workload> workload_;
  std::unique_ptr<DataWriters> data_;
  std::optional<StoreMeter> store_meter_;  // only of raftkv's nodes that this program started
  std::unique_ptr<StreamProof> streams_;
  std::unique_ptr<ProgramRun> program_;  // null without a COMMAND
};

}  // namespace

Status MakeDirectory(Options* options) {
  std::error_code error;
  if (options->directory.empty()) {
    std::string pattern = fs::temp_directory_path(error) / "raftkv-torture-XXXXXX";
    if (mkdtemp(pattern.data()) == nullptr) {
      return {Code::kIoError, "can't make a temporary directory"};
    }
    options->directory = pattern;
  } else {
    fs::create_directories(options->directory, error);
  }
  const std::string absolute = error ? "" : fs::canonical(options->directory, error);
  if (error) {
    return {Code::kIoError, "can't make the directory " + options->directory + ": " +
                                error.message() + "; choose another with --dir"};
  }
  options->directory = absolute;
  return Status::Ok();
}

int Run(Options options) { return TortureRun(std::move(options)).Go(); }

}  // namespace raftkv::torture
