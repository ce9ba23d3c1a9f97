// Makes the warnings for changes of sites that are allowed, but leave the cluster easier to stop.
// Every function returns one line, or "" if there is nothing to say.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "rpc.pb.h"

namespace raftkv::tools::ctl {

// Warns if `promoted` is the only voter of its site, whose other members are still standbys.
std::string WarningAboutLoneVoter(std::span<const etcdserverpb::Member> members, uint64_t promoted);

// Warns if the `active` sites have too few voters to keep a quorum after the loss of one.
std::string WarningAboutSmallSites(std::span<const etcdserverpb::Member> members,
                                   std::span<const std::string> active);

}  // namespace raftkv::tools::ctl
