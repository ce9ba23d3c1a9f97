#include "tools/ctl/monitor/top.h"

#include <fmt/core.h>
#include <unistd.h>

#include "common/formats/terminal.h"
#include "common/stop.h"
#include "tools/ctl/call.h"
#include "tools/ctl/monitor/overview.h"
#include "tools/support/stop_on_signal.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

constexpr char kTopRow[] = "{:<12.12} {:<8} {:>6} {:>7} {:>7} {:>7} {:>4} {:>6} {:>6} {:>7}\n";
constexpr char kClearScreen[] = "\x1b[H\x1b[J";

// Returns the earlier report of the same process, or null: counters begin again at a restart.
const raftkvpb::MemberOverview* SameProcess(const raftkvpb::MemberOverview& member,
                                            const raftkvpb::OverviewResponse& before) {
  const std::string start = "process_start_time_seconds";
  for (const raftkvpb::MemberOverview& each : before.members()) {
    if (each.member().id() == member.member().id() &&
        MetricOf(each, start) == MetricOf(member, start) &&
        each.report().time_ms() < member.report().time_ms()) {
      return &each;
    }
  }
  return nullptr;
}

std::string TopRow(const raftkvpb::MemberOverview& member, uint64_t behind,
                   const raftkvpb::MemberOverview* earlier) {
  const raftkvpb::ReportResponse& now = member.report();
  std::optional<double> requests, latency, sync, cpu;
  if (earlier != nullptr) {
    const raftkvpb::ReportResponse& before = earlier->report();
    const double seconds = static_cast<double>(now.time_ms() - before.time_ms()) / 1000;
    requests = static_cast<double>(now.requests().total() - before.requests().total()) / seconds;
    latency = P99Ms(now.requests(), before.requests());
    sync = P99Ms(now.syncs(), before.syncs());
    const std::string used = "process_cpu_seconds_total";
    cpu = 100 * (MetricOf(member, used) - MetricOf(*earlier, used)) / seconds;
  }
  const auto cell = [](std::optional<double> value, int decimals) {
    return value ? fmt::format("{:.{}f}", *value, decimals) : "-";
  };
  const char* role = member.member().islearner() ? "learner" : "follower";
  if (member.member().is_standby()) role = "standby";
  return fmt::format(
      kTopRow, NameOf(member), Leads(member) ? "leader" : role, behind, cell(requests, 0),
      cell(latency, 1), cell(sync, 1), cell(cpu, 0),
      HumanBytes(static_cast<uint64_t>(MetricOf(member, "process_resident_memory_bytes"))),
      HumanBytes(static_cast<uint64_t>(now.status().dbsize())),
      cell(MetricOf(member, "raftkv_watches"), 0));
}

}  // namespace

std::string TopScreen(const raftkvpb::OverviewResponse& now,
                      const raftkvpb::OverviewResponse& before) {
  std::string screen =
      fmt::format("cluster {}, term {}, revision {}\n\n", IdText(now.header().cluster_id()),
                  now.header().raft_term(), now.header().revision());
  screen += fmt::format(kTopRow, "MEMBER", "ROLE", "BEHIND", "REQ/S", "P99 MS", "SYNC MS", "CPU%",
                        "MEMORY", "DISK", "WATCHES");
  for (const raftkvpb::MemberOverview& member : now.members()) {
    screen += member.has_report()
                  ? TopRow(member, EntriesBehind(now, member), SameProcess(member, before))
                  : fmt::format("{:<12.12} no answer\n", NameOf(member));
  }
  if (std::ranges::none_of(now.members(), Leads)) screen += "NO LEADER\n";
  for (const etcdserverpb::AlarmMember& alarm : now.alarms()) {
    screen += fmt::format("ALARM {} of member {}\n", AlarmType_Name(alarm.alarm()),
                          IdText(alarm.memberid()));
  }
  return screen;
}

int RunTop(Client* client, const Output& output, std::chrono::milliseconds interval, int count) {
  const StopOnSignal stop;
  raftkvpb::OverviewResponse before;
  int code = Report(FetchOverview(client, &before), "top", output);
  if (code != kExitOk) return code;
  const bool is_live = count == 0 && isatty(STDOUT_FILENO) != 0;
  for (int shown = 0; (count == 0 || shown < count) && *output.out; ++shown) {
    if (WaitForStop(stop.token(), interval)) return kExitOk;
    raftkvpb::OverviewResponse now;
    const CallResult result = FetchOverview(client, &now);
    if (is_live) WriteTerminalControls(kClearScreen);
    code = Report(result, "top", output);
    if (code == kExitOk) *output.out << TopScreen(now, before);
    *output.out << (is_live ? "\nCtrl-C ends this. 'raftkvctl doctor' explains problems." : "")
                << std::endl;
    before = std::move(now);
  }
  return code;
}

}  // namespace raftkv::tools::ctl
