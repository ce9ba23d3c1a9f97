// Records the clusters that a member has left by force, so that it knows their members when they
// come back.
#pragma once

#include <set>
#include <string>

#include "common/membership.h"
#include "common/status.h"
#include "common/types.h"
#include "store/engine/engine.h"

namespace raftkv::datadir {

struct FormerClusters {
  std::set<ClusterId> ids;
  Membership left_behind;  // the last one's configuration
};

// The record is in raft_meta, under wal::kFormerClustersKey. Without it there are none.
std::string EncodeFormerClusters(const FormerClusters& former);
StatusOr<FormerClusters> DecodeFormerClusters(std::string_view record);
StatusOr<FormerClusters> ReadFormerClusters(store::Engine* engine);

}  // namespace raftkv::datadir
