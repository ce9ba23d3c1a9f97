// Says which member a node is, and where its data is.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/ids/shared_history.h"
#include "common/types.h"
#include "server/config/options.h"

namespace raftkv::server {

// OpenNodeDirectory returns it. The flags can't tell any of this, because a member may have joined,
// healed, been restored, found its cluster in DNS, or taken over etcd's directory.
struct MemberIdentity {
  ClusterId cluster_id;
  NodeId id;
  std::string data_dir;  // --data-dir, or the node's own folder within etcd's directory
  // The members that the flags, DNS or etcd's data name. A restart with --discovery-srv has none.
  std::vector<MemberOptions> initial_cluster;
  // If the node began with etcd's directory: what it found there (etcd/origin.h), serialized.
  std::string etcd_origin;
  // Copies of the identity share the cluster history, because it may get its id later.
  std::shared_ptr<SharedHistory> history = std::make_shared<SharedHistory>(ClusterHistory());
};

}  // namespace raftkv::server
