// Asks another member for the hash of its applied state.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>

#include "common/status.h"
#include "common/types.h"
#include "server/config/options.h"
#include "server/net/dialer.h"
#include "server/net/peer_cluster.h"
#include "server/view/hash_answer.h"

namespace raftkv::server {

struct HashKvQuestion {
  PeerCluster cluster;
  NodeId from;
  NodeId to;
  Url url;                // the address of `to`
  uint64_t revision = 0;  // 0: the current one
  Dialer dialer = {};
};

// Asks a member for its hash, and blocks until it answers or `stop`, which is called regularly,
// returns true. Returns kUnavailable if the member can't be reached, and kCorruption if it found its
// data damaged.
StatusOr<HashKvAnswer> AskHashKv(const HashKvQuestion& question,
                                 const std::function<bool()>& stop = nullptr);

}  // namespace raftkv::server
