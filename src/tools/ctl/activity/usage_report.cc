// Implements `usage`: the space of each prefix on one member, and its traffic at all of them.
#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>

#include "tools/ctl/activity/questions.h"
#include "tools/ctl/activity/report_formats.h"
#include "tools/ctl/activity/reports.h"
#include "tools/ctl/call.h"
#include "tools/ctl/quotas/quota_report.h"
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

// A few huge lists can be more of a load than many small gets.
uint64_t LoadOfTraffic(const PrefixTraffic& row) {
  return 4096 * (row.reads() + row.writes()) + row.read_bytes() + row.written_bytes();
}

void AddTraffic(const PrefixTraffic& row, PrefixTraffic* sum) {
  sum->set_time_ms(sum->time_ms() == 0 ? row.time_ms() : std::min(sum->time_ms(), row.time_ms()));
  sum->set_reads(sum->reads() + row.reads());
  sum->set_read_bytes(sum->read_bytes() + row.read_bytes());
  sum->set_writes(sum->writes() + row.writes());
  sum->set_written_bytes(sum->written_bytes() + row.written_bytes());
}

// Adds up the minutes and the members, for the request's prefix and those below it.
class TrafficTree {
 public:
  struct Node {
    PrefixTraffic total;
    PrefixTraffic own;  // what belongs to none of the parts
    std::vector<const Node*> parts;
  };

  TrafficTree(const raftkvpb::RecentResponse& recent, const raftkvpb::SpaceRequest& request) {
    for (const PrefixTraffic& row : recent.traffic()) {
      if (!row.prefix().starts_with(request.prefix())) continue;
      size_t end = request.prefix().size();
      Node* node = Add(row, end, nullptr);
      for (uint32_t depth = 0; depth < request.depth() && end < row.prefix().size(); ++depth) {
        end = std::min(row.prefix().find('/', end + 1), row.prefix().size() - 1) + 1;
        node = Add(row, end, node);
      }
      AddTraffic(row, &node->own);
    }
    for (auto& [prefix, node] : nodes_) {
      std::ranges::sort(node.parts,
                        [](const Node* a, const Node* b) { return IsBusier(a->total, b->total); });
    }
  }

  // Lists one of the two sums of each prefix that has it, the busiest first.
  nlohmann::ordered_json Json(PrefixTraffic Node::* sum) const {
    std::vector<PrefixTraffic> sums;
    for (const auto& [prefix, node] : nodes_) {
      if (LoadOfTraffic(node.*sum) > 0) sums.push_back(node.*sum);
    }
    std::ranges::sort(sums, IsBusier);
    auto json = nlohmann::ordered_json::array();
    for (const PrefixTraffic& each : sums) json.push_back(MessageJson(each));
    return json;
  }

  std::string Text(size_t top) const {
    if (nodes_.empty()) return "No traffic was counted for this prefix.\n";
    Rows rows = {{"READS", "READ", "WRITES", "WRITTEN", "PREFIX"}};
    AppendRows(root(), top, "", &rows);
    return fmt::format("Traffic since {}\n{}", FormatMoment(root().total.time_ms()),
                       EscapedTable(std::move(rows)));
  }

 private:
  using Rows = std::vector<std::vector<std::string>>;

  static bool IsBusier(const PrefixTraffic& a, const PrefixTraffic& b) {
    if (LoadOfTraffic(a) == LoadOfTraffic(b)) return a.prefix() < b.prefix();
    return LoadOfTraffic(a) > LoadOfTraffic(b);
  }

  const Node& root() const { return nodes_.begin()->second; }

  Node* Add(const PrefixTraffic& row, size_t prefix_bytes, Node* parent) {
    const auto [it, is_new] = nodes_.try_emplace(row.prefix().substr(0, prefix_bytes));
    Node* const node = &it->second;
    if (is_new) {
      node->total.set_prefix(it->first);
      node->own.set_prefix(it->first);
      if (parent != nullptr) parent->parts.push_back(node);
    }
    AddTraffic(row, &node->total);
    return node;
  }

  // As in the table of space, only prefixes with a percent of the whole are divided.
  void AppendRows(const Node& node, size_t top, const std::string& indent, Rows* rows) const {
    const auto append = [&](const PrefixTraffic& sum, const std::string& label) {
      rows->push_back({std::to_string(sum.reads()), HumanBytes(sum.read_bytes()),
                       std::to_string(sum.writes()), HumanBytes(sum.written_bytes()),
                       indent + label});
    };
    append(node.total, node.total.prefix().empty() ? "all keys" : KeyLabel(node.total.prefix()));
    if (node.parts.empty() || 100 * LoadOfTraffic(node.total) < LoadOfTraffic(root().total)) return;
    PrefixTraffic rest = node.own;
    for (size_t i = 0; i < node.parts.size(); ++i) {
      if (i < top) {
        AppendRows(*node.parts[i], top, indent + "  ", rows);
      } else {
        AddTraffic(node.parts[i]->total, &rest);
      }
    }
    if (LoadOfTraffic(rest) > 0) append(rest, "  (the rest)");
  }

  std::map<std::string, Node> nodes_;
};

void NoteCrowdedTraffic(const raftkvpb::RecentResponse& recent, const Output& output) {
  constexpr size_t kExactPrefixesMax = 128;  // a member always has room for so many
  std::set<std::string_view> prefixes;
  for (const PrefixTraffic& row : recent.traffic()) prefixes.insert(row.prefix());
  if (prefixes.size() <= kExactPrefixesMax) return;
  *output.err << "note: with so many prefixes, a part of one's traffic may count only towards its "
                 "parents\n";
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
              << (parent->empty() ? "all keys" : KeyLabel(*parent)) << "\n";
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
  auto quotas = AskQuotasOfMember(context.client);
  if (!quotas.ok()) return Fail(context.output, "usage", quotas.status().message());
  KeepQuotasAround(request.prefix(), &*quotas);
  const TrafficTree traffic(*recent, request);
  if (context.json) {
    nlohmann::ordered_json json = MessageJson(*space);
    json["traffic"] = traffic.Json(&TrafficTree::Node::own);
    json["traffic_totals"] = traffic.Json(&TrafficTree::Node::total);
    json["quotas"] = QuotasJson(*quotas);
    json["missing"] = nlohmann::ordered_json::array();
    for (const auto& missing : recent->missing()) json["missing"].push_back(MessageJson(missing));
    *context.output.out << json.dump() << "\n";
  } else {
    *context.output.out << fmt::format(
        "Space of revisions {} to {}\n{}\n\n{}", std::max<int64_t>(space->compact_revision(), 1),
        space->header().revision(), UsageTable(ToPrefixUsage(space->all())),
        traffic.Text(request.top()));
    if (!quotas->quotas().empty()) *context.output.out << "\nQuotas\n" << QuotaTable(*quotas);
  }
  NoteCrowdedTraffic(*recent, context.output);
  NoteTrafficOfParent(*recent, request.prefix(), context.output);
  return ReportMissing(*recent, "usage", context.output);
}

}  // namespace raftkv::tools::ctl
