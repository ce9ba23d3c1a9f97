// Exports what the links to the other members have measured.
#pragma once

#include <map>
#include <mutex>
#include <set>
#include <vector>

#include "server/metrics/metrics.h"
#include "server/peer/transport.h"

namespace raftkv::server {

void AddMetrics(Metrics* metrics, const Transport* transport);

// Counts the bytes of Raft's messages from each member. Thread-safe.
class BytesFromPeers {
 public:
  void Add(NodeId from, size_t bytes);
  // Drops the series of all members that were removed, for good.
  void Forget(std::set<NodeId> removed);
  std::vector<prometheus::MetricFamily> Collect();

 private:
  std::mutex mutex_;
  std::map<NodeId, uint64_t> bytes_;
  std::set<NodeId> removed_;
};

}  // namespace raftkv::server
