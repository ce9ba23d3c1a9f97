// Finds the members that are too old to share a cluster with this version.
//
// 0.5.0 and older versions introduce themselves alike in their calls. So only what a member has published
// through the log tells them apart. Later versions send their feature level, and need no such proof.
#pragma once

#include <map>
#include <span>
#include <string>

#include "common/types.h"
#include "rpc.pb.h"

namespace raftkv::datadir {

inline constexpr char kHowToUpgrade[] =
    "A rolling upgrade starts from 0.5.0, with its upgrade finalized. So upgrade all members to "
    "0.5.0 first, or stop all members and upgrade them together";

struct OldMember {
  std::string name;
  // Empty for a 0.5.0 that holds an earlier upgrade. It can apply all that this version writes beside it.
  std::string version;
};
using OldMembers = std::map<NodeId, OldMember>;

// Of several records of one member, the last counts. Returns none while `self` has published nothing,
// because a new member replays the records of members that have been upgraded since.
OldMembers FindOldMembers(std::span<const etcdserverpb::Member> published, NodeId self);

}  // namespace raftkv::datadir
