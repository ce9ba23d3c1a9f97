#include "tools/ctl/monitor/backup_findings.h"

#include <fmt/core.h>

#include <algorithm>
#include <string>
#include <utility>

#include "common/formats/moment.h"
#include "common/ids/cluster_history.h"
#include "tools/ctl/monitor/overview.h"

namespace raftkv::tools::ctl {
namespace {

constexpr char kRestorableMetric[] = "raftkv_backup_restorable_timestamp_seconds";
constexpr char kReadBackMetric[] = "raftkv_backup_read_back_timestamp_seconds";

Finding AboutBackup(Finding::Level level, std::string fact, std::string advice = "") {
  return {level, "backup", std::move(fact), std::move(advice)};
}

Finding AboutForeignSeries(const raftkvpb::ReportResponse& report,
                           const raftkvpb::ForeignSeries& series) {
  if (series.is_of_copy()) {
    return AboutBackup(
        Finding::Level::kProblem,
        fmt::format("foreign writer: a copy of this cluster at other addresses has also written to "
                    "{}: series {}, {}",
                    report.backup_place(), series.name(), series.description()),
        "Neither changes the other's series, but 'raftkvctl backup restore' now asks which is "
        "meant. If this cluster has moved from there, run 'raftkvctl backup take-over'. If one is "
        "a clone, give it its own --backup-to, and move its series out of this one.");
  }
  const StatusOr<ClusterHistory> own = DecodeClusterHistory(report.history());
  const bool is_rolled_back =
      series.may_be_lost_data() &&
      std::ranges::any_of(report.rollbacks(), &raftkvpb::BackupTrouble::is_problem);
  const std::string how_to_keep =
      is_rolled_back ? "run 'raftkvctl rollback accept'"
                     : "move the folder " + series.name() + " out of " + report.backup_place();
  return AboutBackup(
      series.may_be_lost_data() ? Finding::Level::kProblem : Finding::Level::kWarning,
      fmt::format("this cluster has {} (revision {}), but {} also holds other data with its "
                  "cluster id or addresses: {}",
                  DescribeHistory(own.ok() ? *own : ClusterHistory()),
                  report.status().header().revision(), report.backup_place(), series.description()),
      fmt::format("Nothing deletes it. To go back to that data, stop this cluster and run "
                  "'raftkvctl backup restore {0} {1} --data-dir NEW' with each member's "
                  "flags. To keep this cluster's data, {2}. If "
                  "both clusters are in use, give each its own --backup-to.",
                  report.backup_place(), series.flag(), how_to_keep));
}

Finding AboutReadBack(const raftkvpb::MemberOverview& member, const std::string& fresh) {
  using enum Finding::Level;
  if (member.report().metrics().count(kReadBackMetric) == 0) {
    return NotChecked("backup", fresh + ", but this version of raftkvd does not read it back");
  }
  if (MetricOf(member, kReadBackMetric) == 0) {
    return AboutBackup(kWarning, fresh + ", but it has not been read back yet",
                       "The leader does that by itself, at a low rate.");
  }
  // Both times are the cluster's, so this machine's clock does not matter.
  const double now =
      MetricOf(member, kRestorableMetric) + MetricOf(member, "raftkv_backup_age_seconds");
  const double ago = std::max(0.0, now - MetricOf(member, kReadBackMetric));
  const std::string fact =
      fresh + "; it was last read back " + FormatSpan(static_cast<int64_t>(ago * 1000)) + " ago";
  if (ago <= MetricOf(member, "raftkv_backup_read_back_limit_seconds"))
    return AboutBackup(kOk, fact);
  return AboutBackup(kWarning, fact, "That is overdue. Check it with 'raftkvctl backup verify'.");
}

Finding AboutNewestMoment(const raftkvpb::MemberOverview& member, const std::string& error) {
  using enum Finding::Level;
  const std::string& place = member.report().backup_place();
  const double age = MetricOf(member, "raftkv_backup_age_seconds");
  if (MetricOf(member, kRestorableMetric) == 0) {
    const std::string fact = "nothing is known to be restorable from " + place + error;
    if (error.empty())
      return AboutBackup(kWarning, fact, "The first full copy is not finished yet.");
    return AboutBackup(kProblem, fact, "Once its storage works, the backup begins by itself.");
  }
  const std::string fact = "the newest moment that can be restored from " + place + " is " +
                           FormatSpan(static_cast<int64_t>(age * 1000)) + " old" + error;
  if (age > MetricOf(member, "raftkv_backup_lag_limit_seconds")) {
    return AboutBackup(
        kProblem, fact,
        "Later writes are in no backup. Check that there is a leader, and that it can write "
        "to this storage; the backup then goes on by itself.");
  }
  if (error.empty()) return AboutReadBack(member, fact);
  return AboutBackup(kWarning, fact, "It is tried again. The leader's log tells more.");
}

}  // namespace

std::vector<Finding> CheckBackup(const raftkvpb::OverviewResponse& overview) {
  using enum Finding::Level;
  // The others repeat what the leader has told them, and hear of damage a little later.
  const auto rank = [](const raftkvpb::MemberOverview& member) {
    const bool knows =
        MetricOf(member, kRestorableMetric) > 0 || !member.report().backup_error().empty();
    return std::pair(Leads(member) && knows, MetricOf(member, kRestorableMetric));
  };
  const raftkvpb::MemberOverview* best = nullptr;
  std::vector<Finding> findings;
  std::string without;
  std::string error;
  for (const raftkvpb::MemberOverview& member : overview.members()) {
    if (!member.has_report()) continue;
    const raftkvpb::ReportResponse& report = member.report();
    if (report.backup_place().empty()) {
      without += (without.empty() ? "" : ", ") + NameOf(member);
      continue;
    }
    if (error.empty()) error = report.backup_error();
    if (best == nullptr || rank(member) > rank(*best)) best = &member;
    for (const raftkvpb::ForeignSeries& series : report.foreign_series()) {
      findings.push_back(AboutForeignSeries(report, series));
    }
    for (const raftkvpb::BackupTrouble& trouble : report.backup_troubles()) {
      findings.push_back(AboutBackup(trouble.is_problem() ? kProblem : kWarning,
                                     NameOf(member) + ": " + trouble.fact(), trouble.advice()));
    }
  }
  if (best == nullptr) {
    return {AboutBackup(kWarning, "there is no continuous backup; --backup-to makes one",
                        "Unless you save snapshots yourself, nothing can bring the data back after "
                        "the loss of all members.")};
  }
  // Beside a problem, "ok" would contradict it.
  Finding newest = AboutNewestMoment(*best, error.empty() ? "" : ": " + error);
  if (newest.level != kOk || std::ranges::count(findings, kProblem, &Finding::level) == 0) {
    findings.push_back(std::move(newest));
  }
  if (!without.empty()) {
    findings.push_back(AboutBackup(kWarning, "there is no --backup-to on " + without,
                                   "Only the leader backs up. Give all members the same flags."));
  }
  std::ranges::stable_sort(findings, std::greater(), &Finding::level);
  return findings;
}

}  // namespace raftkv::tools::ctl
