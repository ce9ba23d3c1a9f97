#include "server/node/key_counter.h"

#include <optional>
#include <vector>

namespace raftkv::server {

KeyCounter::KeyCounter(const store::KvStore* state, WorkerPool* background, Metrics* metrics)
    : state_(state), background_(background) {
  metrics->AddFamilies([this] {
    prometheus::MetricFamily family{.name = "raftkv_keys",
                                    .help = "Live keys; absent until they are counted",
                                    .type = prometheus::MetricType::Gauge,
                                    .metric = {}};
    if (const std::optional<int64_t> keys = state_->key_total()) {
      family.metric.emplace_back().gauge.value = static_cast<double>(*keys);
    }
    return std::vector{family};
  });
}

void KeyCounter::Step(Time now) {
  if (now < next_step_.load()) return;
  if (!state_->is_warm() || state_->key_total().has_value()) return;
  next_step_ = Time::max();
  background_->Post([this] {
    constexpr size_t kKeysPerStep = 8192;
    constexpr int kPauseFactor = 50;  // so the count takes at most 2% of the time
    const Time begin = Time::clock::now();
    const Status status = state_->CountKeysStep(
        kKeysPerStep, [this](const store::ScanWork&) { return !is_stopped_; });
    const Time end = Time::clock::now();
    // Damage is left for reads and the comparison of members to report.
    next_step_ = end + (end - begin) * kPauseFactor + std::chrono::seconds(status.ok() ? 0 : 10);
  });
}

}  // namespace raftkv::server
