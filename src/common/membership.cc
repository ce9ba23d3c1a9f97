#include "common/membership.h"

#include <fmt/core.h>

#include <algorithm>

namespace raftkv {
namespace {

void AppendIds(std::string* out, const char* name, const std::set<NodeId>& ids) {
  *out += name;
  *out += "=(";
  const char* separator = "";
  for (const NodeId id : ids) {
    *out += separator + fmt::format("{:x}", id.value());
    separator = " ";
  }
  *out += ')';
}

}  // namespace

std::set<NodeId> Membership::All() const {
  std::set<NodeId> all = voters;
  all.insert(outgoing.begin(), outgoing.end());
  all.insert(learners.begin(), learners.end());
  return all;
}

const MemberInfo& Membership::InfoOf(NodeId id) const {
  static const auto* const none = new MemberInfo;
  const auto found = info.find(id);
  return found == info.end() ? *none : found->second;
}

std::set<NodeId> Membership::MembersAt(const std::string& site) const {
  std::set<NodeId> members = All();
  std::erase_if(members, [&](NodeId id) { return InfoOf(id).site != site; });
  return members;
}

bool Membership::IsActive(const std::string& site) const {
  return std::ranges::any_of(MembersAt(site), [this](NodeId id) { return IsMeantToVote(id); });
}

bool Membership::HasPlacements() const {
  return std::ranges::any_of(info, [](const auto& each) { return each.second.has_placement(); });
}

std::string ToString(const Membership& membership) {
  std::string out;
  AppendIds(&out, "voters", membership.voters);
  if (!membership.outgoing.empty()) AppendIds(&out, " outgoing", membership.outgoing);
  if (!membership.learners.empty()) AppendIds(&out, " learners", membership.learners);
  return out;
}

}  // namespace raftkv
