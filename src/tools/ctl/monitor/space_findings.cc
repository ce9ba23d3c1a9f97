#include "tools/ctl/monitor/space_findings.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <optional>
#include <string>

#include "common/formats/moment.h"
#include "common/formats/terminal.h"
#include "common/text.h"
#include "monitor.grpc.pb.h"
#include "tools/ctl/call.h"
#include "tools/ctl/monitor/overview.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

constexpr double kSecondsADay = 86'400;
constexpr double kWarnsWithinS = 90 * kSecondsADay;
constexpr double kLooksAheadS = 3650 * kSecondsADay;
constexpr int64_t kForecastPeriodMinMs = 10'000;
constexpr char kSetRetention[] =
    "Old versions stay until they are compacted, so even rewrites of one key fill the disk. Unless "
    "a client compacts regularly, set --auto-compaction-retention on all members, for example to "
    "12h.";

// Says what compacts the history regularly.
struct Compactor {
  std::string fact;
  double levels_off_in_s = 0;  // the history may grow for so long
};

// Returns the member whose flags decide on compaction, or null if none has answered.
const raftkvpb::MemberOverview* DecidingMember(const raftkvpb::OverviewResponse& overview) {
  const raftkvpb::MemberOverview* found = nullptr;
  for (const raftkvpb::MemberOverview& member : overview.members()) {
    if (member.has_report() && (found == nullptr || Leads(member))) found = &member;
  }
  return found;
}

double KeptRevisions(const raftkvpb::MemberOverview& member) {
  return static_cast<double>(member.report().status().header().revision()) -
         MetricOf(member, "raftkv_compact_revision");
}

// Returns whether the history is far longer than the member's flags allow.
bool IsCompactionOverdue(const raftkvpb::MemberOverview& member, const Growth& growth) {
  constexpr int64_t kSlackMs = 60'000;
  const raftkvpb::Compaction& flags = member.report().compaction();
  if (flags.interval_ms() == 0 || !growth.ok()) return false;
  if (flags.kept_ms() != 0)
    return growth->history_ms() > 2 * (flags.kept_ms() + flags.interval_ms()) + kSlackMs;
  // After a quiet time, a burst may rightly have made any number of revisions since the last compaction.
  const double between =
      growth->revisions_per_second() * static_cast<double>(growth->period_ms()) / 1000;
  return growth->history_ms() > 2 * flags.interval_ms() + kSlackMs &&
         KeptRevisions(member) > 2 * (static_cast<double>(flags.kept_revisions()) + between);
}

std::optional<Compactor> CompactorByFlags(const raftkvpb::MemberOverview& member,
                                          const Growth& growth) {
  const raftkvpb::Compaction& flags = member.report().compaction();
  if (flags.interval_ms() == 0 || IsCompactionOverdue(member, growth)) return std::nullopt;
  const raftkvpb::GrowthResponse rates = growth.ok() ? *growth : raftkvpb::GrowthResponse();
  double missing_s = static_cast<double>(flags.kept_ms() - rates.history_ms()) / 1000;
  std::string kept = FormatSpan(flags.kept_ms());
  if (flags.kept_ms() == 0) {
    const double missing = static_cast<double>(flags.kept_revisions()) - KeptRevisions(member);
    missing_s = rates.revisions_per_second() > 0 ? missing / rates.revisions_per_second() : 0;
    kept = fmt::format("{} revisions", flags.kept_revisions());
  }
  return Compactor{"--auto-compaction-retention keeps " + kept + " of history",
                   std::max(missing_s, 0.0) + static_cast<double>(flags.interval_ms()) / 1000};
}

// Of several, it returns the one that keeps the least.
std::optional<Compactor> FindCompactor(const raftkvpb::OverviewResponse& overview,
                                       const raftkvpb::MemberOverview& deciding,
                                       const Growth& growth) {
  std::optional<Compactor> found = CompactorByFlags(deciding, growth);
  if (growth.ok() && growth->kubernetes_compacts()) {
    constexpr double kKubernetesKeepsS = 600;
    if (!found || found->levels_off_in_s > kKubernetesKeepsS)
      found = Compactor{"Kubernetes compacts the history", kKubernetesKeepsS};
  }
  // What members see may be the work of the flags, and says nothing about how much is kept.
  for (const raftkvpb::MemberOverview& member : overview.members()) {
    const int64_t seen_ms = member.report().compaction().seen_interval_ms();
    if (seen_ms == 0 || found) continue;
    found = Compactor{
        "a client compacts the history about every " + FormatSpan(std::max<int64_t>(seen_ms, 1000)),
        2 * static_cast<double>(seen_ms) / 1000};
  }
  return found;
}

double RoomOf(const raftkvpb::MemberOverview& member) {
  return MetricOf(member, "raftkv_db_quota_bytes") - MetricOf(member, "raftkv_db_size_bytes");
}

// Holds when the first disk will be full.
struct Forecast {
  const raftkvpb::MemberOverview* member = nullptr;
  std::optional<Compactor> compactor;
  double full_in_s = INFINITY;
  bool counts_history = true;  // it does not level off before then
};

// An error says why there is none.
StatusOr<Forecast> MakeForecast(const raftkvpb::OverviewResponse& overview, const Growth& growth) {
  if (!growth.ok()) return growth.status();
  if (growth->period_ms() < kForecastPeriodMinMs) {
    return Status(Code::kUnavailable, "it takes " + FormatSpan(kForecastPeriodMinMs) +
                                          " of history, and there are " +
                                          FormatSpan(growth->period_ms()));
  }
  Forecast forecast;
  for (const raftkvpb::MemberOverview& member : overview.members()) {
    if (MetricOf(member, "raftkv_db_quota_bytes") == 0) continue;
    if (forecast.member == nullptr || RoomOf(member) < RoomOf(*forecast.member))
      forecast.member = &member;
  }
  if (forecast.member == nullptr)
    return Status(Code::kUnavailable, "no member has reported its free space");
  forecast.compactor = FindCompactor(overview, *DecidingMember(overview), growth);
  const double room = std::max(RoomOf(*forecast.member), 0.0);
  const double rate = growth->bytes_per_second();
  const double live_rate = growth->live_bytes_per_second();
  if (rate <= 0) return forecast;
  forecast.full_in_s = room / rate;
  if (!forecast.compactor || forecast.full_in_s <= forecast.compactor->levels_off_in_s)
    return forecast;
  const double level_s = forecast.compactor->levels_off_in_s;
  forecast.counts_history = false;
  forecast.full_in_s = live_rate > 0 ? level_s + (room - rate * level_s) / live_rate : INFINITY;
  return forecast;
}

// Returns whether old versions are most of what fills the disk.
bool BlamesHistory(const Forecast& forecast, const raftkvpb::GrowthResponse& growth) {
  return forecast.counts_history && growth.live_bytes_per_second() < growth.bytes_per_second() / 2;
}

std::string DescribeGrowth(const Forecast& forecast, const raftkvpb::GrowthResponse& growth) {
  const bool is_all = forecast.counts_history;
  const double rate = is_all ? growth.bytes_per_second() : growth.live_bytes_per_second();
  std::string text = fmt::format("the {} by {} a day", is_all ? "data grows" : "live keys grow",
                                 HumanBytes(static_cast<uint64_t>(rate * kSecondsADay)));
  if (BlamesHistory(forecast, growth)) text += ", mostly in old versions";
  // A bundle hides what follows the word "prefix" in quotes.
  const raftkvpb::GrowthCause& cause = is_all ? growth.cause() : growth.live_cause();
  if (cause.prefix().empty()) return text;
  return text + fmt::format("; {:.0f}% of that is under the prefix {}", cause.share() * 100,
                            QuoteText(cause.prefix()));
}

const char* AdviceOnGrowth(const Forecast& forecast, const raftkvpb::GrowthResponse& growth) {
  if (!BlamesHistory(forecast, growth)) {
    return "A full disk stops all puts. See 'raftkvctl usage', and delete keys, enlarge the disk, "
           "or limit the prefix with 'raftkvctl quota set PREFIX --bytes N'.";
  }
  return forecast.compactor ? "The disk has no room for as much history as is kept. Keep less "
                              "(--auto-compaction-retention), write less, or enlarge the disk."
                            : kSetRetention;
}

}  // namespace

Growth FetchGrowth(Client* client, const raftkvpb::OverviewResponse& overview) {
  for (const raftkvpb::MemberOverview& member : overview.members()) {
    if (member.member().id() != overview.header().member_id()) continue;
    const raftkvpb::ReportResponse& report = member.report();
    const bool is_slow = report.health().cause().ends_with("_slow");
    if ((report.health().state() != "ok" && !is_slow) || report.status().leader() == 0 ||
        MetricOf(member, "raftkv_apply_lag_seconds") >= 2) {
      return Status(Code::kUnavailable, NameOf(member) + ", which was asked, is not up to date");
    }
  }
  const raftkvpb::GrowthRequest request;
  raftkvpb::GrowthResponse growth;
  const CallResult result =
      client->Read(Bind<raftkvpb::Monitor>(&raftkvpb::Monitor::Stub::Growth, request, &growth));
  if (result.verdict == Verdict::kDone) return growth;
  return Status(Code::kUnavailable, EscapeControls(result.error));
}

Finding CheckCompaction(const raftkvpb::OverviewResponse& overview, const Growth& growth) {
  constexpr char kCheck[] = "history";
  constexpr double kRevisionsMax = 1'000'000;
  const raftkvpb::MemberOverview* const member = DecidingMember(overview);
  if (member == nullptr) return NotChecked(kCheck, "no member has answered");
  const std::optional<Compactor> compactor = FindCompactor(overview, *member, growth);
  // Without the age of the history, nothing shows that the flags work.
  if (compactor && growth.ok()) return {Finding::Level::kOk, kCheck, compactor->fact, ""};
  if (IsCompactionOverdue(*member, growth)) {
    return {Finding::Level::kWarning, kCheck,
            "--auto-compaction-retention is set, but the history goes back " +
                FormatSpan(growth->history_ms()),
            "Look for the reason with 'raftkvctl events'."};
  }
  const double kept = KeptRevisions(*member);
  const bool is_long = kept >= kRevisionsMax;
  if (is_long && MetricOf(*member, "raftkv_compact_revision") == 0) {
    return {Finding::Level::kWarning, kCheck,
            fmt::format("none of {:.0f} revisions was ever compacted", kept), kSetRetention};
  }
  if (!growth.ok()) return NotChecked(kCheck, growth.status().message());
  const std::string size = fmt::format("it has {:.0f} revisions, and goes back {}", kept,
                                       FormatSpan(growth->history_ms()));
  const StatusOr<Forecast> forecast = MakeForecast(overview, growth);
  const bool fills_disk =
      forecast.ok() && forecast->full_in_s < kWarnsWithinS && BlamesHistory(*forecast, *growth);
  if (is_long || fills_disk) {
    return {Finding::Level::kWarning, kCheck,
            "nothing is seen to compact the history regularly; " + size, kSetRetention};
  }
  return {Finding::Level::kOk, kCheck,
          "nothing is seen to compact the history regularly, but it is short: " + size, ""};
}

Finding CheckForecast(const raftkvpb::OverviewResponse& overview, const Growth& growth) {
  constexpr char kCheck[] = "forecast";
  const StatusOr<Forecast> forecast = MakeForecast(overview, growth);
  if (!forecast.ok()) return NotChecked(kCheck, forecast.status().message());
  const std::string basis = "at the rate of the last " + FormatSpan(growth->period_ms()) + ", ";
  if (forecast->full_in_s > kLooksAheadS) {
    const bool levels_off = !forecast->counts_history && std::isinf(forecast->full_in_s);
    return {Finding::Level::kOk, kCheck,
            basis + (levels_off ? "the data levels off before a disk is full"
                                : "no disk will be full within 10 years"),
            ""};
  }
  const raftkvpb::MemberOverview& first = *forecast->member;
  const bool is_quota = MetricOf(first, "raftkv_db_quota_bytes") ==
                        static_cast<double>(first.report().quota_backend_bytes());
  const std::string fact = fmt::format(
      "{}the {} of {} will be full in {}: {}", basis, is_quota ? "--quota-backend-bytes" : "disk",
      NameOf(first), FormatForecast(forecast->full_in_s), DescribeGrowth(*forecast, *growth));
  if (forecast->full_in_s >= kWarnsWithinS) return {Finding::Level::kOk, kCheck, fact, ""};
  return {Finding::Level::kWarning, kCheck, fact, AdviceOnGrowth(*forecast, *growth)};
}

std::vector<Finding> CheckBackendQuota(const raftkvpb::OverviewResponse& overview) {
  std::vector<Finding> findings;
  for (const raftkvpb::MemberOverview& member : overview.members()) {
    const uint64_t quota = member.report().quota_backend_bytes();
    const auto size = static_cast<uint64_t>(member.report().status().dbsize());
    if (quota == 0 || size < quota / 5 * 4) continue;
    findings.push_back({Finding::Level::kWarning, "data size",
                        fmt::format("{} has {} of data, and its --quota-backend-bytes is {}",
                                    NameOf(member), HumanBytes(size), HumanBytes(quota)),
                        "Above that, puts are refused. Delete keys, use 'raftkvctl compact' and "
                        "'raftkvctl defrag', or raise the flag."});
  }
  return findings;
}

}  // namespace raftkv::tools::ctl
