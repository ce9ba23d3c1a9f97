// Says in a call between members which cluster the caller belongs to, and which history it holds.
#pragma once

#include <memory>
#include <utility>

#include "common/ids/shared_history.h"
#include "common/types.h"

namespace raftkv::server {

struct PeerCluster {
  // NOLINTNEXTLINE(google-explicit-constructor): a node without data has only the id
  PeerCluster(ClusterId cluster = {}, std::shared_ptr<const SharedHistory> held = nullptr)
      : id(cluster), history(std::move(held)) {}

  ClusterId id;
  std::shared_ptr<const SharedHistory> history;  // may be null
};

}  // namespace raftkv::server
