#include "tools/ctl/monitor/history_findings.h"

#include <fmt/core.h>

#include <algorithm>
#include <string>

#include "common/formats/terminal.h"
#include "common/ids/cluster_history.h"
#include "common/text.h"
#include "raft/lineage.h"
#include "tools/ctl/monitor/overview.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

constexpr char kIdentityCheck[] = "identity";

// Holds the nodes that share one history.
struct HistorySide {
  ClusterHistory history;
  std::vector<std::string> names;
  int64_t revision = 0;
  raft::LogOutline outline = {};  // the longest
};

void AddToSide(const raftkvpb::ForeignNode& node, std::vector<HistorySide>* sides) {
  const StatusOr<ClusterHistory> history = DecodeClusterHistory(node.history());
  if (!history.ok()) return;
  const raft::LogOutline outline = raft::LogOutline::Decode(node.log_outline());
  auto side = std::ranges::find_if(*sides, [&](const HistorySide& each) {
    return each.history.id.none() == history->id.none() &&
           !raft::HaveForked(each.outline, outline) &&
           !AreDifferent(each.history, {}, *history, {});
  });
  if (side == sides->end()) side = sides->insert(side, {*history});
  if (outline.commit > side->outline.commit) {
    side->outline = outline;
    side->history = *history;
  }
  const std::string name = EscapeText(node.name());
  if (std::ranges::count(side->names, name) == 0) side->names.push_back(name);
  std::ranges::sort(side->names);
  side->revision = std::max(side->revision, node.revision());
}

}  // namespace

std::vector<Finding> CheckHistories(const raftkvpb::OverviewResponse& overview) {
  std::vector<HistorySide> sides;
  bool has_conflict = false;
  for (const raftkvpb::MemberOverview& member : overview.members()) {
    const raftkvpb::ReportResponse& report = member.report();
    raftkvpb::ForeignNode node;
    node.set_name(NameOf(member));
    node.set_history(report.history());
    node.set_log_outline(report.log_outline());
    node.set_revision(report.status().header().revision());
    AddToSide(node, &sides);
    for (const raftkvpb::ForeignNode& foreign : report.foreign_nodes()) {
      AddToSide(foreign, &sides);
      has_conflict = true;
    }
  }
  // A member without an id may only be a moment behind the others.
  const auto has_id = [](const HistorySide& side) { return !side.history.id.none(); };
  if (!has_conflict && std::ranges::count_if(sides, has_id) <= 1) {
    const auto named = std::ranges::find_if(sides, has_id);
    if (named == sides.end())
      return {
          NotChecked(kIdentityCheck, "the history gets an id once all members run this version")};
    return {{Finding::Level::kOk, kIdentityCheck,
             Join(named->names, ", ") + ": " + DescribeHistory(named->history), ""}};
  }
  std::vector<std::string> facts;
  std::string advice = "They exchange no writes, and each side may have some that the other lacks.";
  if (sides.size() > 1 && has_id(sides[0]) && sides[0].history.id == sides[1].history.id)
    advice = "One side has gone on from old copies of its data, so the ids are equal. " + advice;
  for (const HistorySide& side : sides) {
    facts.push_back(fmt::format("{}: {}, now at revision {}", Join(side.names, ", "),
                                DescribeHistory(side.history), side.revision));
  }
  return {
      {Finding::Level::kProblem, kIdentityCheck,
       "the nodes hold different histories. " + Join(facts, "; "),
       advice + " Run 'raftkvctl recover' on the machine of one of them to choose which to keep."}};
}

std::vector<Finding> CheckRollbacks(const raftkvpb::OverviewResponse& overview) {
  constexpr char kCheck[] = "rollback";
  std::vector<Finding> findings;
  for (const raftkvpb::MemberOverview& member : overview.members()) {
    for (const raftkvpb::BackupTrouble& notice : member.report().rollbacks()) {
      const std::string advice = EscapeControls(notice.advice());
      if (std::ranges::count(findings, advice, &Finding::advice) > 0) continue;
      findings.push_back({notice.is_problem() ? Finding::Level::kProblem : Finding::Level::kWarning,
                          kCheck, NameOf(member) + ": " + EscapeControls(notice.fact()), advice});
    }
  }
  if (!findings.empty()) return findings;
  return {{Finding::Level::kOk, kCheck, "no member reports old copies of data, or a recent restore",
           ""}};
}

std::vector<Finding> CheckSetAside(const raftkvpb::OverviewResponse& overview) {
  constexpr char kCheck[] = "set aside";
  std::vector<Finding> findings;
  for (const raftkvpb::MemberOverview& member : overview.members()) {
    for (const raftkvpb::SetAsideData& data : member.report().set_aside()) {
      const std::string folder = EscapeControls(data.folder());
      const std::string fact =
          fmt::format("{} keeps {} ({})", NameOf(member), folder, HumanBytes(data.bytes()));
      if (!data.has_lost_writes()) {
        findings.push_back({Finding::Level::kWarning, kCheck,
                            fact + ", which may have the only copy of some writes",
                            "To compare it with the cluster's data, use 'raftkv-dump diff'. Delete "
                            "the folder when you no longer need it."});
      } else if (data.lost_writes() == 0 && !data.is_log_cut()) {
        findings.push_back({Finding::Level::kOk, kCheck,
                            fact + "; the cluster has all its writes, so you can delete it", ""});
      } else {
        findings.push_back(
            {Finding::Level::kWarning, kCheck,
             fmt::format("{}, with the only copy of {}{} write{}", fact,
                         data.is_log_cut() ? "at least " : "", data.lost_writes(),
                         data.lost_writes() == 1 ? "" : "s"),
             fmt::format("To list them, run 'raftkv-dump log {} --from {}' on that machine.{} "
                         "Delete the folder when you no longer need them.",
                         folder, data.from_index(),
                         data.is_log_cut() ? " 'raftkv-dump changes' has the earlier ones." : "")});
      }
    }
  }
  return findings;
}

}  // namespace raftkv::tools::ctl
