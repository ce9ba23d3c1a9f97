#include "server/metrics/site_metrics.h"

#include <fmt/core.h>

#include <chrono>
#include <utility>
#include <vector>

namespace raftkv::server {

void AddSiteMetrics(Metrics* metrics, const RaftLoop* loop, NodeId self) {
  metrics->AddFamilies([loop, self] {
    constexpr auto kGauge = prometheus::MetricType::Gauge;
    prometheus::MetricFamily active{"raftkv_site_active",
                                    "1 while this member's site votes, and 0 while it is a standby",
                                    kGauge};
    prometheus::MetricFamily seconds{"raftkv_standby_lag_seconds",
                                     "Age of the oldest committed entry that a standby lacks",
                                     kGauge};
    prometheus::MetricFamily entries{"raftkv_standby_lag_entries",
                                     "Committed entries that a standby lacks", kGauge};
    prometheus::MetricFamily ready{"raftkv_standby_ready",
                                   "1 while a standby is healthy and could vote at once", kGauge};
    const auto add = [](prometheus::MetricFamily* family,
                        std::vector<prometheus::ClientMetric::Label> labels, double value) {
      prometheus::ClientMetric& series = family->metric.emplace_back();
      series.label = std::move(labels);
      series.gauge.value = value;
    };
    const RaftStatus status = loop->status();
    if (status.membership == nullptr) return std::vector<prometheus::MetricFamily>();
    const Membership& members = *status.membership;
    if (const std::string& site = members.InfoOf(self).site; !site.empty())
      add(&active, {{"site", site}}, members.IsActive(site) ? 1 : 0);
    for (const StandbyStatus& standby :
         status.standbys ? *status.standbys : std::vector<StandbyStatus>()) {
      const std::vector<prometheus::ClientMetric::Label> labels{
          {"member", fmt::format("{:x}", standby.id.value())},
          {"site", members.InfoOf(standby.id).site}};
      add(&seconds, labels, std::chrono::duration<double>(standby.lag).count());
      add(&entries, labels, static_cast<double>(standby.entries_behind));
      add(&ready, labels, standby.is_ready ? 1 : 0);
    }
    std::vector families{active, seconds, entries, ready};
    std::erase_if(families, [](const auto& family) { return family.metric.empty(); });
    return families;
  });
}

}  // namespace raftkv::server
