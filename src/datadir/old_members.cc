#include "datadir/old_members.h"

#include <algorithm>

#include "store/records/command.h"

namespace raftkv::datadir {
namespace {

std::string Describe(const etcdserverpb::Member& member) {
  if (member.supported_level() >= store::kOldestFeatureLevel) {
    return member.name() +
           " holds an earlier upgrade. Finalize that first: with 0.5.0 on all members, run "
           "raftkvctl upgrade finalize. Or stop all members and upgrade them together";
  }
  const uint32_t level = member.feature_level();
  const char* const version = level >= 7 ? "0.4.0" : level >= 5 ? "0.3.0" : "0.2.0 or older";
  return member.name() + " last ran version " + version + ". " + kHowToUpgrade;
}

}  // namespace

OldMembers FindOldMembers(std::span<const etcdserverpb::Member> published, NodeId self) {
  OldMembers old;
  if (!std::ranges::contains(published, self.value(), &etcdserverpb::Member::id)) return old;
  for (const etcdserverpb::Member& member : published) {
    const NodeId id(member.id());
    old.erase(id);
    if (id != self && member.feature_level() < store::kOldestFeatureLevel)
      old[id] = Describe(member);
  }
  return old;
}

}  // namespace raftkv::datadir
