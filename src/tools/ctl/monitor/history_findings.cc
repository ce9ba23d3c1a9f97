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
  std::string endpoint;
  int64_t revision = 0;
  bool has_leader = false;
  raft::LogOutline outline = {};  // the longest
};

void AddToSide(const raftkvpb::ForeignNode& node, const std::string& endpoint,
               std::vector<HistorySide>* sides) {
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
  if (side->endpoint.empty()) side->endpoint = endpoint;
  side->revision = std::max(side->revision, node.revision());
  side->has_leader = side->has_leader || node.has_leader();
}

std::string HowToKeep(const HistorySide& kept, const std::vector<HistorySide>& sides) {
  const std::string& name = kept.names.front();
  const std::string endpoint = kept.endpoint.empty() ? "CLIENT-URL-OF-" + name : kept.endpoint;
  std::vector<std::string> steps;
  if (!kept.has_leader) {
    steps.push_back(
        "put the data of its other members back, or run 'raftkvctl recover DATA-DIR' on " + name);
  }
  for (const HistorySide& other : sides) {
    if (&other == &kept) continue;
    for (const std::string& given_up : other.names) {
      steps.push_back(
          fmt::format("run 'raftkvctl --endpoints {} member heal {}'", endpoint, given_up));
    }
  }
  return fmt::format("To keep the data of {}: {}.", Join(kept.names, ", "), Join(steps, ", then "));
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
    node.set_has_leader(report.status().leader() != 0);
    AddToSide(node, member.member().clienturls().empty() ? "" : member.member().clienturls(0),
              &sides);
    for (const raftkvpb::ForeignNode& foreign : report.foreign_nodes()) {
      AddToSide(foreign, "", &sides);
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
    advice += " " + HowToKeep(side, sides);
  }
  return {{Finding::Level::kProblem, kIdentityCheck,
           "the nodes hold different histories. " + Join(facts, "; "),
           advice + " A healed node keeps its old data in a folder set-aside.TIME."}};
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

}  // namespace raftkv::tools::ctl
