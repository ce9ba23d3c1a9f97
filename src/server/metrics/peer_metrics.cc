#include "server/metrics/peer_metrics.h"

#include <fmt/core.h>

#include <utility>

namespace raftkv::server {

// The labels and the form of the ids are etcd's.
void AddMetrics(Scrape* out, const Transport* transport) {
  using enum Scrape::Type;
  Metric& round_trips = out->Declare(Histogram, "raftkv_peer_round_trip_seconds",
                                     "Time until another member has answered a ping");
  Metric& failures = out->Declare(Counter, "raftkv_peer_send_failures_total",
                                  "Messages that could not be sent to another member");
  Metric& sent = out->Declare(Counter, "raftkv_peer_sent_bytes_total",
                              "Bytes of Raft's messages to another member");
  for (const auto& [peer, link] : transport->StatsOfMembers()) {
    const prometheus::Labels to{{"To", fmt::format("{:x}", peer.value())}};
    round_trips.SetDurations(LinkStats::kFirstBucket, link.round_trips, link.round_trip_sum, to);
    failures.Set(static_cast<double>(link.send_failures), to);
    sent.Set(static_cast<double>(link.sent_bytes), to);
  }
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

void BytesFromPeers::Collect(Scrape* out) {
  Metric& received = out->Declare(Scrape::Type::Counter, "raftkv_peer_received_bytes_total",
                                  "Bytes of Raft's messages from another member");
  const std::lock_guard lock(mutex_);
  for (const auto& [from, bytes] : bytes_)
    received.Set(static_cast<double>(bytes), {{"From", fmt::format("{:x}", from.value())}});
}

}  // namespace raftkv::server
