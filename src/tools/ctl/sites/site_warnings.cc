#include "tools/ctl/sites/site_warnings.h"

#include <fmt/core.h>

#include <algorithm>

#include "common/formats/terminal.h"

namespace raftkv::tools::ctl {

std::string WarningAboutLoneVoter(std::span<const etcdserverpb::Member> members,
                                  uint64_t promoted) {
  const auto found = std::ranges::find(members, promoted, &etcdserverpb::Member::id);
  if (found == members.end() || found->site().empty()) return "";
  const auto votes_beside_it = [&found](const etcdserverpb::Member& other) {
    return other.id() != found->id() && other.site() == found->site() && !other.islearner();
  };
  if (std::ranges::any_of(members, votes_beside_it)) return "";
  return fmt::format(
      "Warning: this is the only voter at the site {}, and it counts for the quorum now. To move "
      "the votes of a whole site, or to undo this, use raftkvctl site switch\n",
      EscapeControls(found->site()));
}

std::string WarningAboutSmallSites(std::span<const etcdserverpb::Member> members,
                                   std::span<const std::string> active) {
  const auto voters = std::ranges::count_if(members, [active](const etcdserverpb::Member& member) {
    return std::ranges::count(active, member.site()) > 0;
  });
  if (voters == 0 || voters >= 3) return "";
  return fmt::format(
      "Warning: only {} now, so the loss of one machine stops the cluster. Add members with "
      "raftkvctl member add --site\n",
      voters == 1 ? "one member votes" : "two members vote");
}

}  // namespace raftkv::tools::ctl
