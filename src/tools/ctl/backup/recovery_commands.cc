#include "tools/ctl/backup/recovery_commands.h"

#include <sys/stat.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <functional>
#include <optional>
#include <thread>

#include "datadir/force_new_cluster.h"
#include "datadir/markers.h"
#include "datadir/open.h"
#include "etcd/data_directory.h"
#include "store/engine/directory_lock.h"
#include "tools/ctl/call.h"
#include "tools/ctl/subcommands.h"
#include "tools/support/progress.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

constexpr const char* kRecover = "recover";
constexpr const char* kTakeOver = "site take-over";

// Returns the node's own directory, which is a folder in that of etcd after a takeover.
StatusOr<std::string> OwnDirectory(const std::string& given) {
  for (const std::string& path : {given, given + "/" + etcd::kConvertedFolder}) {
    std::error_code error;
    if (std::filesystem::is_directory(datadir::DatabasePath(path), error)) return path;
  }
  return Status(Code::kNotFound, given +
                                     " holds no member's data that this user may read; name "
                                     "the --data-dir of a surviving member");
}

bool IsInUse(const std::string& data_dir) {
  const auto holder = store::DirectoryLock::Holder(data_dir);
  return holder.ok() && holder->has_value();
}

// The node may run as another user, and must be able to read what `write` writes.
Status WriteForNode(const std::function<Status()>& write) {
  const mode_t mask = umask(022);
  Status written = write();
  umask(mask);
  return written;
}

Status Request(const std::string& data_dir, const datadir::RecoverRequest& request) {
  return WriteForNode([&] { return datadir::WriteRecoverRequest(data_dir, request); });
}

StatusOr<datadir::Survivor> ExamineStopped(const std::string& data_dir) {
  const Progress progress("reading " + data_dir);
  RAFTKV_ASSIGN_OR_RETURN(const datadir::Directory directory,
                          datadir::Open({data_dir, datadir::Purpose::kInspect}));
  RAFTKV_ASSIGN_OR_RETURN(const datadir::Recovered recovered,
                          datadir::Recover(directory.engine.get(), {data_dir}));
  return datadir::ExamineSurvivor(directory.engine.get(), recovered);
}

int RecoverStopped(const Output& output, const std::vector<std::string>& directories,
                   const RecoverFlags& flags) {
  std::optional<datadir::Survivor> best;
  std::string best_directory;
  for (const std::string& directory : directories) {
    const StatusOr<datadir::Survivor> survivor = ExamineStopped(directory);
    if (!survivor.ok()) {
      *output.out << directory << " can't be used: " << survivor.status().message() << "\n";
      continue;
    }
    if (best && AreDifferent(best->history, best->identity.node, survivor->history,
                             survivor->identity.node)) {
      return Fail(output, kRecover,
                  directory + " and " + best_directory +
                      " are of different clusters or histories; name only those to keep");
    }
    *output.out << directory << ": " << EscapeText(survivor->identity.node_name)
                << " has the log up to entry " << survivor->last.index.value() << " of term "
                << survivor->last.term.value() << "\n";
    if (best && datadir::IsAtLeastAsGood(best->last, survivor->last)) continue;
    best = *survivor;
    best_directory = directory;
  }
  if (!best) {
    return Fail(output, kRecover,
                "no survivor is intact; restore a backup, or try raftkv-dump salvage");
  }
  *output.out << datadir::DescribeLoss(*best, flags.request.keeps_revisions);
  *output.out << "With --backup-to, it first takes the newer writes that the backup has.\n";
  if (flags.is_dry_run) return kExitOk;
  if (const Status asked = Request(best_directory, flags.request); !asked.ok()) {
    return Fail(output, kRecover, asked.message());
  }
  *output.out
      << "Now start " << EscapeText(best->identity.node_name) << " (" << best_directory
      << ") as usual: it becomes a cluster of one member, unless it finds a better survivor "
         "or a majority. Then start the other members with --heal.\nTo call this off, "
         "remove "
      << best_directory << "/" << datadir::kRecoverRequestFile << "\n";
  return kExitOk;
}

// The node asks the other members twice, and starts again in between.
constexpr std::chrono::seconds kAnswerPatience(60);
// The node releases the directory's lock for a moment when it restarts.
constexpr std::chrono::seconds kRestartPatience(10);

// Returns nothing after kAnswerPatience, or once no node has run in the directory for `absence_max`.
std::optional<StatusOr<std::string>> AwaitAnswer(const std::string& data_dir,
                                                 std::chrono::seconds absence_max) {
  const auto began = std::chrono::steady_clock::now();
  auto last_seen = began;
  const Progress progress("waiting for the node of " + data_dir);
  for (auto now = began; now - began < kAnswerPatience; now = std::chrono::steady_clock::now()) {
    if (auto answer = datadir::TakeRecoverAnswer(data_dir)) return answer;
    if (IsInUse(data_dir)) last_seen = now;
    if (now - last_seen >= absence_max) break;
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
  return std::nullopt;
}

// Prints the node's answer, and returns the exit code.
int AskForTakeover(const Output& output, const std::string& data_dir, datadir::TakeoverStep step) {
  const Status asked = WriteForNode([&] { return datadir::WriteTakeoverRequest(data_dir, step); });
  if (!asked.ok()) return Fail(output, kTakeOver, asked.message());
  const std::optional<StatusOr<std::string>> answer = AwaitAnswer(data_dir, kRestartPatience);
  if (!answer) {
    const bool has_ended = !IsInUse(data_dir);
    // A request that the node has not taken must not be carried out later.
    if (datadir::TakeTakeoverRequest(data_dir) || step == datadir::TakeoverStep::kPlan) {
      return Fail(output, kTakeOver,
                  has_ended ? "the node has ended, and nothing was changed. Start it, and run the "
                              "command again"
                            : "the node has not responded, and nothing was changed. It may be "
                              "starting; see its log");
    }
    return Fail(
        output, kTakeOver,
        has_ended
            ? "outcome unknown: the node has ended. Another member may be taking over, or this "
              "one may at its next start. Start it, and see raftkvctl site list"
            : "outcome unknown: the takeover may still be under way, for example if "
              "it reads a large backup. See the members' logs, and raftkvctl site list",
        kExitUnknown);
  }
  if (!answer->ok()) return Fail(output, kTakeOver, answer->status().message());
  *output.out << **answer << std::flush;
  return kExitOk;
}

// Returns kOutcomeUnknown if the node has not answered, and may still act.
StatusOr<std::string> AskRunning(const std::string& data_dir,
                                 const datadir::RecoverRequest& request) {
  RAFTKV_RETURN_IF_ERROR(Request(data_dir, request));
  // This request outlasts the process, so a node that its supervisor starts again still responds.
  if (auto answer = AwaitAnswer(data_dir, kAnswerPatience)) return *std::move(answer);
  return Status(Code::kOutcomeUnknown,
                "the node has not answered; see its log, and start it again if "
                "it has ended. To call this off, remove " +
                    data_dir + "/" + datadir::kRecoverRequestFile);
}

int RecoverRunning(const Output& output, const std::vector<std::string>& directories,
                   const RecoverFlags& flags) {
  StatusOr<std::string> answer = std::string();
  for (const std::string& directory : directories) {
    answer = AskRunning(directory, flags.request);
    if (answer.status().code() != Code::kOutOfRange) break;
  }
  if (!answer.ok()) {
    return Fail(output, kRecover, answer.status().message(),
                answer.status().code() == Code::kOutcomeUnknown ? kExitUnknown : kExitFailed);
  }
  *output.out << *answer;
  return kExitOk;
}

}  // namespace

int RunRecover(const Output& output, const RecoverFlags& flags) {
  std::vector<std::string> directories;
  for (const std::string& given : flags.data_dirs) {
    const StatusOr<std::string> own = OwnDirectory(given);
    if (!own.ok()) return Fail(output, kRecover, own.status().message());
    directories.push_back(*own);
  }
  const auto running = static_cast<size_t>(std::ranges::count_if(directories, IsInUse));
  if (running == 0) return RecoverStopped(output, directories, flags);
  if (flags.is_dry_run) return Fail(output, kRecover, "--dry-run reads stopped members only");
  if (running < directories.size()) {
    return Fail(output, kRecover,
                "some of these members run and some don't; start all of them, or stop all");
  }
  return RecoverRunning(output, directories, flags);
}

int RunTakeover(const Output& output, const TakeoverFlags& flags) {
  const StatusOr<std::string> own = OwnDirectory(flags.data_dir);
  if (!own.ok()) return Fail(output, kTakeOver, own.status().message());
  if (!IsInUse(*own)) {
    return Fail(output, kTakeOver,
                "no node runs in " + *own +
                    ". Start the site's members first, so that they can compare their logs");
  }
  const int code = AskForTakeover(output, *own, datadir::TakeoverStep::kPlan);
  if (code != kExitOk || flags.is_dry_run) return code;
  if (!flags.is_confirmed && !IsConfirmed(output.err))
    return Fail(output, kTakeOver, "nothing was changed; answer y, or use --yes");
  return AskForTakeover(output, *own, datadir::TakeoverStep::kCarryOut);
}

int RunRollback(const Output& output, const std::string& data_dir,
                datadir::RollbackChoice::Kind choice) {
  constexpr const char* kCommand = "rollback";
  const StatusOr<std::string> own = OwnDirectory(data_dir);
  if (!own.ok()) return Fail(output, kCommand, own.status().message());
  const Status written = WriteForNode([&] { return datadir::WriteRollbackChoice(*own, {choice}); });
  if (!written.ok()) return Fail(output, kCommand, written.message());
  *output.out << (choice == datadir::RollbackChoice::Kind::kAccept
                      ? "The cluster keeps its data. If its backup is newer, it goes on as a new "
                        "history with a raised revision, and the backup keeps the newer writes.\n"
                      : "If the members wait for a choice, they set their data aside and restore "
                        "the backup. That needs all of them, with --restore-if-empty.\n");
  if (!IsInUse(*own)) {
    *output.out << "Now start the members as usual. To call this off, remove " << *own << "/"
                << datadir::kRollbackMarker << "\n";
  }
  return kExitOk;
}

}  // namespace raftkv::tools::ctl
