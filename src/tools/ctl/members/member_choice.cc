#include "tools/ctl/members/member_choice.h"

#include <algorithm>

#include "common/text.h"
#include "tools/ctl/call.h"
#include "tools/ctl/requests.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

// Such a word is never a name, so that a repeated `member remove ID` can't hit a member that was
// named after the removed one. Shorter ones are names too: "db1", or the host name of a container.
bool LooksLikeWholeId(const std::string& word) {
  constexpr size_t kDigitsMin = 13;
  return word.size() >= kDigitsMin && ParseMemberId(word).ok();
}

std::string NamesAndIds(const std::vector<const etcdserverpb::Member*>& members) {
  std::vector<std::string> texts;
  for (const etcdserverpb::Member* member : members) {
    const std::string id = IdText(member->id());
    texts.push_back(member->name().empty() ? id : EscapeText(member->name()) + " (" + id + ")");
  }
  return Join(texts, ", ");
}

}  // namespace

bool AreNamesHidden(const etcdserverpb::MemberListResponse& list) {
  return !list.members().empty() && std::ranges::all_of(list.members(), [](const auto& member) {
    return member.name().empty() && member.peerurls().empty();
  });
}

StatusOr<uint64_t> ChooseMember(const etcdserverpb::MemberListResponse& list,
                                const std::string& word,
                                const std::vector<std::string>& successor_urls) {
  const StatusOr<uint64_t> hexadecimal = ParseMemberId(word);
  // A member that has not started has an empty name, and so has an unset shell variable.
  const bool may_be_name = !word.empty() && !LooksLikeWholeId(word);
  std::vector<const etcdserverpb::Member*> all;
  std::vector<const etcdserverpb::Member*> meant;
  for (const etcdserverpb::Member& member : list.members()) {
    if (hexadecimal.ok() && member.id() == *hexadecimal) return member.id();
    all.push_back(&member);
    if ((may_be_name && member.name() == word) || std::to_string(member.id()) == word) {
      meant.push_back(&member);
    }
  }
  const auto is_successor = [&](const etcdserverpb::Member* member) {
    return std::ranges::find_first_of(member->peerurls(), successor_urls) !=
           member->peerurls().end();
  };
  if (meant.size() == 2 && is_successor(meant[0]) != is_successor(meant[1])) {
    std::erase_if(meant, is_successor);
  }
  if (meant.size() == 1) return meant.front()->id();
  if (!meant.empty()) {
    return InvalidArgument(QuoteText(word) + " fits several members: " + NamesAndIds(meant) +
                           "; give the id of one");
  }
  if (hexadecimal.ok()) return *hexadecimal;
  if (AreNamesHidden(list)) {
    return InvalidArgument("members' names are known only after a login; add --user");
  }
  return InvalidArgument("no member has the name or id " + QuoteText(word) + "; there are " +
                         NamesAndIds(all));
}

int WithMember(Client* client, const Output& output, const char* command, const std::string& word,
               const std::function<int(uint64_t)>& run,
               const std::vector<std::string>& successor_urls) {
  if (word.empty()) return Fail(output, command, "give a member's name or id", kExitUsage);
  const bool may_be_decimal = word.find_first_not_of("0123456789") == std::string::npos;
  if (LooksLikeWholeId(word) && !may_be_decimal) return run(*ParseMemberId(word));
  etcdserverpb::MemberListResponse list;
  if (const int code = Report(ListMembers(client, &list), command, output); code != kExitOk) {
    return code;
  }
  const StatusOr<uint64_t> id = ChooseMember(list, word, successor_urls);
  return id.ok() ? run(*id) : Fail(output, command, id.status().message(), kExitUsage);
}

}  // namespace raftkv::tools::ctl
