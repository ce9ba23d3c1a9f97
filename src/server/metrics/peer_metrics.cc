#include "server/metrics/peer_metrics.h"

#include <fmt/core.h>

#include <chrono>
#include <cmath>
#include <utility>
#include <vector>

namespace raftkv::server {
namespace {

// The label and the form of the id are etcd's.
prometheus::ClientMetric& AddPeerSeries(NodeId peer, prometheus::MetricFamily* family,
                                        const char* label = "To") {
  prometheus::ClientMetric& series = family->metric.emplace_back();
  series.label = {{label, fmt::format("{:x}", peer.value())}};
  return series;
}

prometheus::ClientMetric::Histogram RoundTripsOf(const LinkStats& link) {
  prometheus::ClientMetric::Histogram histogram;
  double bound = std::chrono::duration<double>(LinkStats::kFirstBucket).count();
  for (const uint64_t count : link.round_trips) {
    histogram.sample_count += count;
    histogram.bucket.push_back({histogram.sample_count, bound});
    bound *= 2;
  }
  histogram.bucket.back().upper_bound = INFINITY;
  histogram.sample_sum = std::chrono::duration<double>(link.round_trip_sum).count();
  return histogram;
}

}  // namespace

void AddMetrics(Metrics* metrics, const Transport* transport) {
  metrics->AddFamilies([transport] {
    prometheus::MetricFamily round_trips{"raftkv_peer_round_trip_seconds",
                                         "Time until another member has answered a ping",
                                         prometheus::MetricType::Histogram};
    prometheus::MetricFamily failures{"raftkv_peer_send_failures_total",
                                      "Messages that could not be sent to another member",
                                      prometheus::MetricType::Counter};
    prometheus::MetricFamily sent{"raftkv_peer_sent_bytes_total",
                                  "Bytes of Raft's messages to another member",
                                  prometheus::MetricType::Counter};
    for (const auto& [peer, link] : transport->StatsOfMembers()) {
      AddPeerSeries(peer, &round_trips).histogram = RoundTripsOf(link);
      AddPeerSeries(peer, &failures).counter.value = static_cast<double>(link.send_failures);
      AddPeerSeries(peer, &sent).counter.value = static_cast<double>(link.sent_bytes);
    }
    return std::vector{round_trips, failures, sent};
  });
}

void BytesFromPeers::Add(NodeId from, size_t bytes) {
  constexpr size_t kSeriesMax = 256;  // callers name their own ids
  const std::lock_guard lock(mutex_);
  if (const auto known = bytes_.find(from); known != bytes_.end()) {
    known->second += bytes;
  } else if (bytes_.size() < kSeriesMax && !removed_.contains(from)) {
    bytes_[from] = bytes;
  }
}

void BytesFromPeers::Forget(std::set<NodeId> removed) {
  const std::lock_guard lock(mutex_);
  removed_ = std::move(removed);
  std::erase_if(bytes_, [this](const auto& series) { return removed_.contains(series.first); });
}

std::vector<prometheus::MetricFamily> BytesFromPeers::Collect() {
  prometheus::MetricFamily received{"raftkv_peer_received_bytes_total",
                                    "Bytes of Raft's messages from another member",
                                    prometheus::MetricType::Counter};
  const std::lock_guard lock(mutex_);
  for (const auto& [from, bytes] : bytes_) {
    AddPeerSeries(from, &received, "From").counter.value = static_cast<double>(bytes);
  }
  return {received};
}

}  // namespace raftkv::server
