#include "tools/ctl/monitor/disk_doctor.h"

#include <fmt/core.h>
#include <linux/magic.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <ostream>

#include "common/formats/terminal.h"
#include "tools/ctl/call.h"
#include "tools/ctl/monitor/disk_trial.h"
#include "tools/ctl/monitor/doctor.h"

namespace raftkv::tools::ctl {
namespace {

using Level = Finding::Level;

constexpr double kSlowSyncMs = 25;
// These two are for values of 256 bytes. The second was measured with 10 million keys, and includes
// flushes and compactions (docs/operate/sizing.md).
constexpr size_t kLogBytesOfAPut = 320;
constexpr double kDiskBytesOfAPut = 3600;

Finding Durability(const std::string& directory) {
  struct statfs info{};
  statfs(directory.c_str(), &info);
  if (info.f_type == TMPFS_MAGIC || info.f_type == RAMFS_MAGIC) {
    return {Level::kProblem, "durability", directory + " is in memory",
            "A power cut loses all of it. Choose a directory on a disk."};
  }
  return NotChecked(
      "durability", "only a power cut shows whether the disk keeps what it confirms",
      "To try it, log in from another machine and add --pull-the-plug to this command.");
}

StatusOr<std::vector<Finding>> ExamineDisk(const std::string& directory) {
  constexpr int kClients = 64;
  constexpr size_t kMebibyte = 1 << 20;
  RAFTKV_ASSIGN_OR_RETURN(const SyncTimes one, TimeSyncs(directory, kLogBytesOfAPut, 2));
  RAFTKV_ASSIGN_OR_RETURN(const SyncTimes many,
                          TimeSyncs(directory, kClients * kLogBytesOfAPut, 1));
  RAFTKV_ASSIGN_OR_RETURN(const SyncTimes bulk, TimeSyncs(directory, kMebibyte, 1));
  Finding sync{Level::kOk, "disk sync",
               fmt::format("half of the syncs took {:.2f} ms or less, 99% {:.2f} ms", one.median_ms,
                           one.p99_ms)};
  if (one.p99_ms > kSlowSyncMs) {
    sync.level = Level::kWarning;
    sync.advice = "Every write waits for a sync. Use an SSD that no other busy program writes to.";
  }
  const Finding speed{
      Level::kOk, "throughput",
      fmt::format("the disk writes and syncs {:.0f} MiB a second", bulk.per_second),
      fmt::format("That allows at most {:.0f} small puts a second from one client, {:.0f} from {} "
                  "clients, and {:.0f} for hours on end in a large store. The network or the "
                  "processors may allow less.",
                  one.per_second, many.per_second * kClients, kClients,
                  bulk.per_second * kMebibyte / kDiskBytesOfAPut)};
  return std::vector<Finding>{sync, speed, Durability(directory)};
}

}  // namespace

int RunDiskDoctor(const std::string& directory, const Output& output, bool as_json) {
  const StatusOr<std::vector<Finding>> findings = ExamineDisk(directory);
  return findings.ok() ? PrintFindings(*findings, output, as_json)
                       : Fail(output, "doctor", findings.status().message());
}

int RunPullThePlug(const std::string& directory, const Output& output) {
  const bool is_terminal = isatty(STDOUT_FILENO) != 0 && !output.is_json;
  const Status ended = WriteBlocks(directory, [&](uint64_t number) {
    if (number == 1) {
      *output.err
          << "Watch this from another machine, for example through ssh. In a minute or so, cut "
             "this\n"
             "machine's power. When it is back, run this with the last number that you saw:\n"
             "  raftkvctl doctor --disk "
          << directory << " --confirmed NUMBER\n";
    }
    PrintResult(output, {{"confirmed", number}},
                fmt::format("confirmed {}{}", number, is_terminal ? "" : "\n"));
    output.out->flush();
    if (is_terminal) WriteTerminalControls("\r");
    return static_cast<bool>(*output.out);
  });
  return ended.ok() ? kExitFailed : Fail(output, "doctor", ended.message());
}

int RunCheckAfterPowerCut(const std::string& directory, uint64_t confirmed, const Output& output,
                          bool as_json) {
  const StatusOr<uint64_t> lost = CountLostBlocks(directory, confirmed);
  Finding finding{Level::kProblem, "durability"};
  if (!lost.ok()) {
    finding.fact = lost.status().message();
    finding.advice =
        "If the disk is mounted and the trial ran in this directory, the disk has lost the whole "
        "file.";
  } else if (*lost > 0) {
    finding.fact = fmt::format("the disk has lost at least {} writes that it had confirmed", *lost);
    finding.advice =
        "A cluster on such disks can lose data. Turn off the write cache of the disk, its "
        "controller or "
        "the hypervisor, or use another disk. Then remove " +
        TrialFile(directory) + " and try again.";
  } else {
    finding = {Level::kOk, "durability",
               fmt::format("the disk has kept the writes up to number {}", confirmed),
               "This counts only if the power was really cut. A disk can be lucky once, so try it "
               "a few times."};
    unlink(TrialFile(directory).c_str());
  }
  return PrintFindings({finding}, output, as_json);
}

}  // namespace raftkv::tools::ctl
