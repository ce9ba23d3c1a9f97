// Implements `usage`: the space of each prefix on one member, and its traffic at all of them.
#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <optional>

#include "tools/ctl/activity/questions.h"
#include "tools/ctl/activity/report_formats.h"
#include "tools/ctl/activity/reports.h"
#include "tools/ctl/call.h"
#include "tools/support/columns.h"
#include "tools/support/progress.h"
#include "tools/support/text.h"
#include "tools/support/usage_text.h"

namespace raftkv::tools::ctl {
namespace {

using raftkvpb::PrefixTraffic;

PrefixUsage ToPrefixUsage(const raftkvpb::PrefixSpace& space) {
  PrefixUsage node{space.prefix(),
                   {space.keys(), space.live_bytes(), space.history_bytes(), space.writes()}};
  for (const raftkvpb::PrefixSpace& part : space.parts()) node.parts.push_back(ToPrefixUsage(part));
  return node;
}

// Adds up the minutes and the members, for the prefixes below the request's.
std::vector<PrefixTraffic> SumTraffic(const raftkvpb::RecentResponse& recent,
                                      const raftkvpb::SpaceRequest& request) {
  std::map<std::string, PrefixTraffic> sums;
  for (const PrefixTraffic& row : recent.traffic()) {
    if (!row.prefix().starts_with(request.prefix())) continue;
    size_t end = request.prefix().size();
    for (uint32_t depth = 0; depth < request.depth() && end < row.prefix().size(); ++depth)
      end = std::min(row.prefix().find('/', end + 1), row.prefix().size() - 1) + 1;
    PrefixTraffic& sum = sums[row.prefix().substr(0, end)];
    sum.set_time_ms(sum.time_ms() == 0 ? row.time_ms() : std::min(sum.time_ms(), row.time_ms()));
    sum.set_reads(sum.reads() + row.reads());
    sum.set_read_bytes(sum.read_bytes() + row.read_bytes());
    sum.set_writes(sum.writes() + row.writes());
    sum.set_written_bytes(sum.written_bytes() + row.written_bytes());
  }
  std::vector<PrefixTraffic> rows;
  for (const auto& [prefix, sum] : sums) rows.emplace_back(sum).set_prefix(prefix);
  // A few huge lists can be more of a load than many small gets.
  std::ranges::stable_sort(rows, std::greater(), [](const PrefixTraffic& row) {
    return 4096 * (row.reads() + row.writes()) + row.read_bytes() + row.written_bytes();
  });
  return rows;
}

std::string TrafficText(const std::vector<PrefixTraffic>& traffic, size_t top) {
  if (traffic.empty()) return "No traffic was counted for this prefix.\n";
  std::vector<std::vector<std::string>> rows = {{"READS", "READ", "WRITES", "WRITTEN", "PREFIX"}};
  for (size_t i = 0; i < std::min(top, traffic.size()); ++i) {
    const PrefixTraffic& row = traffic[i];
    rows.push_back({std::to_string(row.reads()), HumanBytes(row.read_bytes()),
                    std::to_string(row.writes()), HumanBytes(row.written_bytes()),
                    row.prefix().empty() ? "(other keys)" : KeyLabel(row.prefix())});
  }
  const int64_t since_ms = std::ranges::min(traffic, {}, &PrefixTraffic::time_ms).time_ms();
  return fmt::format("Traffic since {}, {} of {} prefixes\n{}", FormatMoment(since_ms),
                     rows.size() - 1, traffic.size(), EscapedTable(rows));
}

// Wider ranges, deeper prefixes and those for which there was no room are counted further up.
void NoteTrafficOfParent(const raftkvpb::RecentResponse& recent, const std::string& prefix,
                         const Output& output) {
  std::optional<std::string> parent;
  for (const PrefixTraffic& row : recent.traffic()) {
    if (row.prefix() != prefix && prefix.starts_with(row.prefix()) && row.prefix() > parent)
      parent = row.prefix();
  }
  if (!parent) return;
  *output.err << "note: more of this prefix's traffic may be counted under "
              << (parent->empty() ? "(other keys)" : KeyLabel(*parent)) << "\n";
}

}  // namespace

int RunUsage(const Subcommands::Context& context, const raftkvpb::SpaceRequest& request,
             int64_t since_ms) {
  const auto recent = AskRecent(context.client, raftkvpb::RecentRequest::TRAFFIC, since_ms);
  if (!recent.ok()) return Fail(context.output, "usage", recent.status().message());
  const auto space = [&] {
    const Progress progress("adding up");
    return AskSpace(context.client, request, /*is_patient=*/true);
  }();
  if (!space.ok()) return Fail(context.output, "usage", space.status().message());
  const std::vector<PrefixTraffic> traffic = SumTraffic(*recent, request);
  if (context.json) {
    raftkvpb::RecentResponse sums;
    sums.mutable_traffic()->Add(traffic.begin(), traffic.end());
    *sums.mutable_missing() = recent->missing();
    nlohmann::ordered_json json = MessageJson(*space);
    const nlohmann::ordered_json rest = MessageJson(sums);
    for (const char* list : {"traffic", "missing"}) json[list] = rest[list];
    *context.output.out << json.dump() << "\n";
  } else {
    *context.output.out << fmt::format(
        "Space of revisions {} to {}\n{}\n\n{}", std::max<int64_t>(space->compact_revision(), 1),
        space->header().revision(), UsageTable(ToPrefixUsage(space->all())),
        TrafficText(traffic, request.top()));
  }
  NoteTrafficOfParent(*recent, request.prefix(), context.output);
  return ReportMissing(*recent, "usage", context.output);
}

}  // namespace raftkv::tools::ctl
