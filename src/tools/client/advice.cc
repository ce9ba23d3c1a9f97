#include "tools/client/advice.h"

#include <utility>

#include "common/errors/wire_texts.h"

namespace raftkv::tools::ctl {

std::string_view AdviceFor(std::string_view error) {
  static constexpr std::pair<Reason, std::string_view> kAdvice[] = {
      {Reason::kUserEmpty, "authentication is on; log in with --user NAME"},
      {Reason::kPermissionDenied,
       "'raftkvctl user get NAME --detail' shows the permissions of a user"},
      {Reason::kRootUserNotExist, "make it with 'raftkvctl user add root'"},
      {Reason::kUserExists, "'raftkvctl user passwd' changes its password"},
      {Reason::kUserNotFound, "'raftkvctl user list' shows the users"},
      {Reason::kRoleNotFound,
       "'raftkvctl role list' shows the roles, 'raftkvctl role add' makes one"},
      {Reason::kRoleNotGranted, "'raftkvctl user get' shows the roles of a user"},
      {Reason::kPermissionNotGranted,
       "give the key or the range exactly as 'raftkvctl role get' shows it"},
      {Reason::kMemberStuck, "'raftkvctl doctor' says why this member can't serve"},
      {Reason::kInvalidAuthMgmt,
       "while authentication is on, the user root and its role root can't be removed"},
  };
  const Reason found = ReasonOfText(error);
  for (const auto& [reason, advice] : kAdvice) {
    if (reason == found) return advice;
  }
  return {};
}

}  // namespace raftkv::tools::ctl
