#include "datadir/old_members.h"

#include <algorithm>

#include "store/records/command.h"

namespace raftkv::datadir {
namespace {

const char* VersionOf(const etcdserverpb::Member& member) {
  if (member.supported_level() >= store::kOldestFeatureLevel) return "";
  const uint32_t level = member.feature_level();
  return level >= 7 ? "0.4.0" : level >= 5 ? "0.3.0" : "0.2.0 or older";
}

}  // namespace

OldMembers FindOldMembers(std::span<const etcdserverpb::Member> published, NodeId self) {
  OldMembers old;
  if (!std::ranges::contains(published, self.value(), &etcdserverpb::Member::id)) return old;
  for (const etcdserverpb::Member& member : published) {
    const NodeId id(member.id());
    old.erase(id);
    if (id != self && member.feature_level() < store::kOldestFeatureLevel)
      old[id] = {member.name(), VersionOf(member)};
  }
  return old;
}

}  // namespace raftkv::datadir
