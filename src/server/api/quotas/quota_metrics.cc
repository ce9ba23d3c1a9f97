#include "server/api/quotas/quota_metrics.h"

#include <prometheus/metric_family.h>

#include <optional>
#include <string>
#include <vector>

#include "store/records/mvcc.h"
#include "store/records/rules.h"

namespace raftkv::server {
namespace {

struct QuotaMetric {
  const char* name;
  const char* help;
  std::optional<uint64_t> (*value)(const raftkvpb::QuotaUse&);
  prometheus::MetricType type = prometheus::MetricType::Gauge;
};

std::optional<uint64_t> IfKnown(bool is_known, uint64_t value) {
  return is_known ? std::optional(value) : std::nullopt;
}

constexpr QuotaMetric kQuotaMetrics[] = {
    {"raftkv_quota_used_bytes", "The size of the live keys and values under a quota's prefix",
     [](const raftkvpb::QuotaUse& use) { return IfKnown(use.has_bytes(), use.bytes()); }},
    {"raftkv_quota_used_keys", "The live keys under a quota's prefix",
     [](const raftkvpb::QuotaUse& use) { return IfKnown(use.has_keys(), use.keys()); }},
    {"raftkv_quota_max_bytes", "A quota's limit on bytes",
     [](const raftkvpb::QuotaUse& use) {
       return IfKnown(use.quota().has_max_bytes(), use.quota().max_bytes());
     }},
    {"raftkv_quota_max_keys", "A quota's limit on keys",
     [](const raftkvpb::QuotaUse& use) {
       return IfKnown(use.quota().has_max_keys(), use.quota().max_keys());
     }},
    {"raftkv_quota_full", "1 while a quota is full",
     [](const raftkvpb::QuotaUse& use) {
       return IfKnown(use.has_keys(), use.state() == raftkvpb::QuotaUse::FULL ? 1 : 0);
     }},
    {"raftkv_quota_warn_only", "1 if a quota refuses nothing",
     [](const raftkvpb::QuotaUse& use) { return IfKnown(true, use.quota().warn_only() ? 1 : 0); }},
    {"raftkv_quota_refused_total", "Writes that this member has refused for a quota",
     [](const raftkvpb::QuotaUse& use) { return IfKnown(true, use.refused()); },
     prometheus::MetricType::Counter},
};

std::vector<prometheus::MetricFamily> QuotaFamilies(const std::vector<raftkvpb::QuotaUse>& quotas,
                                                    bool names_prefixes) {
  std::vector<prometheus::MetricFamily> families;
  for (const QuotaMetric& kind : kQuotaMetrics) {
    prometheus::MetricFamily family{kind.name, kind.help, kind.type, {}};
    for (const raftkvpb::QuotaUse& use : quotas) {
      const std::optional<uint64_t> value = kind.value(use);
      if (!value) continue;
      prometheus::ClientMetric& metric = family.metric.emplace_back();
      if (names_prefixes)
        metric.label.push_back({"prefix", store::Printable(use.quota().prefix())});
      metric.label.push_back({"quota", std::to_string(use.quota().number())});
      metric.gauge.value = metric.counter.value = static_cast<double>(*value);
    }
    if (!family.metric.empty()) families.push_back(std::move(family));
  }
  return families;
}

}  // namespace

void AddMetrics(Metrics* metrics, QuotaGuard* quotas, const store::KvStore* state) {
  metrics->Add([state](Metrics* out) {
    out->SetGauge("raftkv_quotas", "How many quotas on prefixes there are",
                  static_cast<double>(state->rules()->quotas.size()));
  });
  metrics->AddFamilies([quotas, state] {
    const std::vector<raftkvpb::QuotaUse> report = quotas->Report();
    // Metrics need no login, so they name no keys once there are users. That also holds while a start
    // replays the entry that turns authentication on.
    return QuotaFamilies(report, /*names_prefixes=*/state->applied().auth_revision == 1);
  });
}

}  // namespace raftkv::server
