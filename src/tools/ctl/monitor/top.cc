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

// Holds what a member has done between two reports.
struct Rates {
  std::optional<double> requests, latency_ms, sync_ms, cpu_percent;
};

Rates RatesOf(const raftkvpb::MemberOverview& member, const raftkvpb::OverviewResponse& last) {
  const raftkvpb::MemberOverview* const earlier = SameProcess(member, last);
  if (earlier == nullptr) return {};
  const raftkvpb::ReportResponse& now = member.report();
  const raftkvpb::ReportResponse& before = earlier->report();
  const double seconds = static_cast<double>(now.time_ms() - before.time_ms()) / 1000;
  const std::string used = "process_cpu_seconds_total";
  return {static_cast<double>(now.requests().total() - before.requests().total()) / seconds,
          P99Ms(now.requests(), before.requests()), P99Ms(now.syncs(), before.syncs()),
          100 * (MetricOf(member, used) - MetricOf(*earlier, used)) / seconds};
}

const char* RoleInTop(const raftkvpb::MemberOverview& member) {
  if (Leads(member)) return "leader";
  if (member.member().is_standby()) return "standby";
  return member.member().islearner() ? "learner" : "follower";
}

nlohmann::ordered_json TopJson(const raftkvpb::OverviewResponse& now,
                               const raftkvpb::OverviewResponse& before) {
  using Json = nlohmann::ordered_json;
  const auto or_null = [](std::optional<double> value) { return value ? Json(*value) : Json(); };
  Json members = Json::array();
  for (const raftkvpb::MemberOverview& member : now.members()) {
    members.push_back({{"id", member.member().id()},
                       {"name", member.member().name()},
                       {"role", RoleInTop(member)},
                       {"answers", member.has_report()}});
    if (!member.has_report()) continue;
    const Rates rates = RatesOf(member, before);
    members.back().update(
        {{"entries_behind", EntriesBehind(now, member)},
         {"requests_per_second", or_null(rates.requests)},
         {"p99_ms", or_null(rates.latency_ms)},
         {"sync_p99_ms", or_null(rates.sync_ms)},
         {"cpu_percent", or_null(rates.cpu_percent)},
         {"memory_bytes", static_cast<uint64_t>(MetricOf(member, "process_resident_memory_bytes"))},
         {"disk_bytes", member.report().status().dbsize()},
         {"watches", static_cast<uint64_t>(MetricOf(member, "raftkv_watches"))}});
  }
  Json alarms = Json::array();
  for (const etcdserverpb::AlarmMember& alarm : now.alarms())
    alarms.push_back({{"alarm", AlarmType_Name(alarm.alarm())}, {"member_id", alarm.memberid()}});
  return {{"cluster_id", now.header().cluster_id()},
          {"term", now.header().raft_term()},
          {"revision", now.header().revision()},
          {"members", members},
          {"alarms", alarms}};
}

std::string TopRow(const raftkvpb::MemberOverview& member, uint64_t behind, const Rates& rates) {
  const auto cell = [](std::optional<double> value, int decimals) {
    return value ? fmt::format("{:.{}f}", *value, decimals) : "-";
  };
  return fmt::format(
      kTopRow, NameOf(member), RoleInTop(member), behind, cell(rates.requests, 0),
      cell(rates.latency_ms, 1), cell(rates.sync_ms, 1), cell(rates.cpu_percent, 0),
      HumanBytes(static_cast<uint64_t>(MetricOf(member, "process_resident_memory_bytes"))),
      HumanBytes(static_cast<uint64_t>(member.report().status().dbsize())),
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
                  ? TopRow(member, EntriesBehind(now, member), RatesOf(member, before))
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
  const bool is_live = count == 0 && !output.is_json && isatty(STDOUT_FILENO) != 0;
  for (int shown = 0; (count == 0 || shown < count) && *output.out; ++shown) {
    if (WaitForStop(stop.token(), interval)) return kExitOk;
    raftkvpb::OverviewResponse now;
    const CallResult result = FetchOverview(client, &now);
    if (is_live) WriteTerminalControls(kClearScreen);
    code = Report(result, "top", output);
    if (code == kExitOk) PrintResult(output, TopJson(now, before), TopScreen(now, before));
    if (is_live) *output.out << "\nCtrl-C ends this. 'raftkvctl doctor' explains problems.";
    *output.out << (output.is_json ? "" : "\n") << std::flush;
    before = std::move(now);
  }
  return code;
}

}  // namespace raftkv::tools::ctl
