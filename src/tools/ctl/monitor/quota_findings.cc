#include "tools/ctl/monitor/quota_findings.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>
#include <string>

#include "common/formats/moment.h"
#include "tools/ctl/monitor/overview.h"
#include "tools/ctl/quotas/quota_report.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

constexpr uint64_t kQuotaWarningSeconds = uint64_t{7} * 24 * 3600;

// A bundle hides what follows the word "prefix" in quotes.
std::string NameOfQuota(const raftkvpb::QuotaUse& use) {
  return "the quota on prefix " + QuoteText(use.quota().prefix());
}

std::string QuotaForecast(const raftkvpb::QuotaUse& use) {
  return fmt::format("will be full in {}, at the rate of the last {}",
                     FormatForecast(static_cast<double>(use.full_in_seconds())),
                     use.measured_seconds() < 120
                         ? fmt::format("{} s", use.measured_seconds())
                         : fmt::format("{} minutes", use.measured_seconds() / 60));
}

std::optional<Finding> QuotaWarning(const raftkvpb::QuotaUse& use) {
  const std::string name = NameOfQuota(use);
  if (use.state() == raftkvpb::QuotaUse::COUNTING) {
    return NotChecked("quotas", "the use of " + name + " is not known yet",
                      "The member is counting its keys, and enforces the quota only for those that "
                      "it has counted. If this lasts, see its log.");
  }
  std::string fact;
  if (use.state() == raftkvpb::QuotaUse::FULL) {
    fact = "is full";
  } else if (use.has_full_in_seconds() && use.full_in_seconds() < kQuotaWarningSeconds) {
    fact = QuotaForecast(use);
  } else if (use.state() == raftkvpb::QuotaUse::NEARLY_FULL) {
    fact = "is nearly full";
  } else {
    return std::nullopt;
  }
  const std::string effect =
      use.quota().warn_only() ? "This quota only warns." : "A full quota refuses new keys there.";
  return Finding{Finding::Level::kWarning, "quotas",
                 fmt::format("{} {}: {}", name, fact, QuotaUseText(use)),
                 effect +
                     " 'raftkvctl usage' shows what takes the room. Delete keys, or raise the "
                     "quota with 'raftkvctl quota set'."};
}

}  // namespace

std::vector<Finding> JudgeQuotas(const raftkvpb::QuotasResponse& response) {
  std::vector<Finding> findings;
  const raftkvpb::QuotaUse* first_full = nullptr;
  int with_room = 0;
  bool lacks_rate = false;
  for (const raftkvpb::QuotaUse& use : response.quotas()) {
    if (std::optional<Finding> warning = QuotaWarning(use)) {
      findings.push_back(*std::move(warning));
      continue;
    }
    ++with_room;
    lacks_rate = lacks_rate || use.measured_seconds() == 0;
    if (use.has_full_in_seconds() &&
        (first_full == nullptr || use.full_in_seconds() < first_full->full_in_seconds()))
      first_full = &use;
  }
  if (with_room == 0) return findings;
  std::string fact =
      with_room == 1 ? "1 quota has room" : fmt::format("{} quotas have room", with_room);
  if (first_full != nullptr)
    fact += "; " + NameOfQuota(*first_full) + " " + QuotaForecast(*first_full);
  findings.push_back({Finding::Level::kOk, "quotas", fact, ""});
  if (lacks_rate)
    findings.push_back(NotChecked("quotas", "it is too early to tell how fast the use grows"));
  return findings;
}

std::vector<Finding> CheckQuotas(Client* client, const raftkvpb::OverviewResponse& overview) {
  const auto has_quotas = [](const raftkvpb::MemberOverview& member) {
    return MetricOf(member, "raftkv_quotas") > 0;
  };
  if (std::ranges::none_of(overview.members(), has_quotas)) return {};
  // A member without a leader may not know the newest quotas and keys.
  if (std::ranges::none_of(overview.members(), Leads))
    return {NotChecked("quotas", "no leader has answered")};
  const StatusOr<raftkvpb::QuotasResponse> response = AskQuotasOfMember(client);
  if (response.ok()) return JudgeQuotas(*response);
  return {NotChecked("quotas", response.status().message())};
}

}  // namespace raftkv::tools::ctl
