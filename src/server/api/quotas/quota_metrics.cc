#include "server/api/quotas/quota_metrics.h"

#include <cstdint>
#include <string>
#include <vector>

#include "store/records/mvcc.h"
#include "store/records/rules.h"

namespace raftkv::server {

void AddMetrics(Scrape* out, QuotaGuard* quotas, const store::KvStore* state) {
  out->SetGauge("raftkv_quotas", "How many quotas on prefixes there are",
                static_cast<double>(state->rules()->quotas.size()));
  const std::vector<raftkvpb::QuotaUse> report = quotas->Report();
  // Metrics need no login, so they name no keys once there are users. That also holds while a start
  // replays the entry that turns authentication on.
  const bool names_prefixes = state->applied().auth_revision == 1;
  for (const raftkvpb::QuotaUse& use : report) {
    const auto& quota = use.quota();
    prometheus::Labels labels{{"quota", std::to_string(quota.number())}};
    if (names_prefixes) labels["prefix"] = store::Printable(quota.prefix());
    const auto set = [&](const char* name, const char* help, uint64_t value) {
      out->SetGauge(name, help, static_cast<double>(value), labels);
    };
    if (use.has_bytes()) {
      set("raftkv_quota_used_bytes", "The size of the live keys and values under a quota's prefix",
          use.bytes());
    }
    if (use.has_keys()) {
      set("raftkv_quota_used_keys", "The live keys under a quota's prefix", use.keys());
      set("raftkv_quota_full", "1 while a quota is full",
          use.state() == raftkvpb::QuotaUse::FULL ? 1 : 0);
    }
    if (quota.has_max_bytes())
      set("raftkv_quota_max_bytes", "A quota's limit on bytes", quota.max_bytes());
    if (quota.has_max_keys())
      set("raftkv_quota_max_keys", "A quota's limit on keys", quota.max_keys());
    set("raftkv_quota_warn_only", "1 if a quota refuses nothing", quota.warn_only() ? 1 : 0);
    out->SetCounter("raftkv_quota_refused_total", "Writes that this member has refused for a quota",
                    static_cast<double>(use.refused()), labels);
  }
}

}  // namespace raftkv::server
