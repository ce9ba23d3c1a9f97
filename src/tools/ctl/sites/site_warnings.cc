#include "tools/ctl/sites/site_warnings.h"

#include <fmt/core.h>

#include <algorithm>

#include "common/formats/terminal.h"

namespace raftkv::tools::ctl {

std::string WarningAboutLoneVoter(std::span<const etcdserverpb::Member> members,
                                  uint64_t promoted) {
  const auto found = std::ranges::find(members, promoted, &etcdserverpb::Member::id);
  if (found == members.end() || found->site().empty()) return "";
  size_t voters = 0, standbys = 0;
  for (const etcdserverpb::Member& member : members) {
    if (member.site() == found->site()) ++(member.islearner() ? standbys : voters);
  }
  if (voters > 1 || standbys == 0) return "";
  return fmt::format(
      "Warning: this is the only voter at the site {}, and it counts for the quorum now. To move "
      "the votes of a whole site, or to undo this, use raftkvctl site switch\n",
      EscapeControls(found->site()));
}

std::string WarningAboutSmallSites(std::span<const etcdserverpb::Member> members,
                                   std::span<const std::string> active) {
  const auto voters = std::ranges::count_if(members, [active](const etcdserverpb::Member& member) {
    return !member.islearner() && std::ranges::count(active, member.site()) > 0;
  });
  if (voters == 0 || voters >= 3) return "";
  return fmt::format(
      "Warning: only {} now, so the loss of one machine stops the cluster. Start the "
      "site's other members, or add some with "
      "raftkvctl member add --site\n",
      voters == 1 ? "one member votes" : "two members vote");
}

}  // namespace raftkv::tools::ctl
