// Implements `slow`, `clients` and `events`, which each print one list of all members.
#include <fmt/core.h>

#include <algorithm>

#include "tools/ctl/activity/client_control.h"
#include "tools/ctl/activity/questions.h"
#include "tools/ctl/activity/report_formats.h"
#include "tools/ctl/activity/reports.h"
#include "tools/ctl/call.h"
#include "tools/support/columns.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

std::string SlowText(const raftkvpb::RecentResponse& response) {
  std::string text;
  for (const raftkvpb::SlowRequest& slow : response.slow())
    text += SlowRequestText(slow.member(), slow) + "\n";
  return text.empty() ? "no slow requests\n" : text;
}

std::string ClientsText(const raftkvpb::RecentResponse& response) {
  std::vector<std::vector<std::string>> rows = {{"CLIENT", "MEMBER", "CONNS", "WATCHES", "CALLS/S",
                                                 "BYTES/S", "CALLS", "FAILED", "IN", "OUT",
                                                 "PROGRAM"}};
  const bool has_limits = std::ranges::any_of(
      response.clients(), [](const auto& each) { return !each.limits().empty(); });
  if (has_limits) rows.front().emplace_back("LIMIT");
  for (const raftkvpb::ClientLoad& load : response.clients()) {
    const std::string& program = load.client().program();
    rows.push_back({ClientText(load.client()), load.member(), std::to_string(load.connections()),
                    std::to_string(load.watches()), fmt::format("{:.1f}", load.calls_per_second()),
                    HumanBytes(static_cast<uint64_t>(load.bytes_per_second())),
                    std::to_string(load.calls()), std::to_string(load.failed_calls()),
                    HumanBytes(load.request_bytes()), HumanBytes(load.answer_bytes()),
                    program.substr(0, program.find(' '))});
    if (!has_limits) continue;
    std::string& limits = rows.back().emplace_back();
    for (const raftkvpb::ClientLimit& limit : load.limits())
      limits += (limits.empty() ? "" : "; ") + RatesText(limit);
  }
  return EscapedTable(std::move(rows));
}

std::string TimelineText(const raftkvpb::RecentResponse& response) {
  std::string text;
  for (const raftkvpb::ClusterEvent& event : response.events())
    text +=
        EventText(event.member(), {event.time_ms(), event.kind(), event.level(), event.text()}) +
        "\n";
  return text.empty() ? "no events\n" : text;
}

// The response's list has the name of the command.
int PrintRecent(const Subcommands::Context& context, const char* command,
                const StatusOr<raftkvpb::RecentResponse>& response,
                std::string (*as_text)(const raftkvpb::RecentResponse&)) {
  if (!response.ok()) return Fail(context.output, command, response.status().message());
  if (context.json) {
    const nlohmann::ordered_json all = MessageJson(*response);
    const nlohmann::ordered_json chosen = {{command, all[command]}, {"missing", all["missing"]}};
    *context.output.out << chosen.dump() << "\n";
  } else {
    *context.output.out << as_text(*response);
  }
  return ReportMissing(*response, command, context.output);
}

}  // namespace

int RunSlow(const Subcommands::Context& context, int64_t since_ms) {
  return PrintRecent(context, "slow",
                     AskRecent(context.client, raftkvpb::RecentRequest::SLOW, since_ms), SlowText);
}

int RunClients(const Subcommands::Context& context) {
  return PrintRecent(context, "clients",
                     AskRecent(context.client, raftkvpb::RecentRequest::CLIENTS), ClientsText);
}

int RunEvents(const Subcommands::Context& context, const EventFilter& filter) {
  StatusOr<raftkvpb::RecentResponse> response =
      AskRecent(context.client, raftkvpb::RecentRequest::EVENTS, filter.since_ms());
  if (response.ok()) {
    auto& events = *response->mutable_events();
    const auto is_unwanted = [&](const auto& event) {
      return !filter.Wants(event.time_ms(), event.kind());
    };
    events.erase(std::remove_if(events.begin(), events.end(), is_unwanted), events.end());
  }
  const int code = PrintRecent(context, "events", response, TimelineText);
  if (code != kExitOk)
    *context.output.err
        << "On a member's machine, 'raftkv-dump events DATA-DIR' shows its events.\n";
  return code;
}

}  // namespace raftkv::tools::ctl
