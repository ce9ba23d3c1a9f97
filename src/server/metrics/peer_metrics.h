// Exports what the links to the other members have measured.
#pragma once

#include <map>
#include <mutex>
#include <set>

#include "server/metrics/scrape.h"
#include "server/peer/transport.h"

namespace raftkv::server {

void AddMetrics(Scrape* out, const Transport* transport);

// Counts the bytes of Raft's messages from each member. Thread-safe.
class BytesFromPeers {
 public:
  void Add(NodeId from, size_t bytes);
  // Drops the series of all members that were removed, for good.
  void Forget(std::set<NodeId> removed);
  void Collect(Scrape* out);

 private:
  std::mutex mutex_;
  std::map<NodeId, uint64_t> bytes_;
  std::set<NodeId> removed_;
};

}  // namespace raftkv::server
