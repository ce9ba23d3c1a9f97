// Exports the use of the quotas to Prometheus.
#pragma once

#include "server/api/quotas/quota_guard.h"
#include "server/metrics/scrape.h"
#include "store/kv_store.h"

namespace raftkv::server {

void AddMetrics(Scrape* out, QuotaGuard* quotas, const store::KvStore* state);

}  // namespace raftkv::server
