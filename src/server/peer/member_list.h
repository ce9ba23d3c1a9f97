// Lists the members of a cluster, as one of its nodes knows them, for a node that wants to join.
#pragma once

#include <vector>

#include "common/types.h"
#include "start/facts.h"

namespace raftkv::server {

using start::ClusterMember;

struct JoinedCluster {
  ClusterId cluster;
  NodeId self;    // the node that answers
  NodeId leader;  // none: not known
  std::vector<ClusterMember> members;
  ClusterHistory history = {};
};

}  // namespace raftkv::server
