// Exports a member's site and, at the leader, how far the standbys are behind.
#pragma once

#include "server/loop/raft_loop.h"
#include "server/metrics/metrics.h"

namespace raftkv::server {

// `loop` must outlive the last scrape.
void AddSiteMetrics(Metrics* metrics, const RaftLoop* loop, NodeId self);

}  // namespace raftkv::server
