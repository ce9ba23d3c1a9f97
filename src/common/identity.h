// Derives the ids of a cluster and of its first members. raftkvd uses them to bootstrap, and
// `raftkvctl snapshot restore` to make directories for raftkvd, so both must get the same ids.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "common/types.h"

namespace raftkv {

// Returns the first eight bytes of the SHA-256 of `text`, never 0 (0 means none).
uint64_t Digest64(const std::string& text);

// Derive the id of a member and of a cluster. A member's id depends on the cluster token and the
// member's name, not on its addresses, because a member may move. The cluster's id depends on the
// token and all names.
NodeId DeriveNodeId(const std::string& token, const std::string& name);
ClusterId DeriveClusterId(const std::string& token, const std::set<std::string>& names);

// Returns the id for a member that is added to a running cluster. It differs from the ids of all
// other members, present and past.
NodeId NewMemberId(ClusterId cluster, const std::vector<std::string>& peer_urls, uint64_t time_ns);

}  // namespace raftkv
