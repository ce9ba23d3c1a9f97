#include "tools/client/advice.h"

#include <utility>

#include "common/etcd_errors.h"

namespace raftkv::tools::ctl {

std::string_view AdviceFor(std::string_view error) {
  static const std::pair<Status, std::string_view> kAdvice[] = {
      {ErrUserEmpty(), "authentication is on; log in with --user NAME"},
      {ErrPermissionDenied(), "'raftkvctl user get NAME --detail' shows the rights of a user"},
      {ErrRootUserNotExist(), "make it with 'raftkvctl user add root'"},
      {ErrUserExists(), "'raftkvctl user passwd' changes its password"},
      {ErrUserNotFound(), "'raftkvctl user list' shows the users"},
      {ErrRoleNotFound(), "'raftkvctl role list' shows the roles, 'raftkvctl role add' makes one"},
      {ErrRoleNotGranted(), "'raftkvctl user get' shows the roles of a user"},
      {ErrPermissionNotGranted(),
       "give the key or the range exactly as 'raftkvctl role get' shows it"},
      {ErrInvalidAuthMgmt(),
       "while authentication is on, the user root and its role root can't be removed"},
  };
  for (const auto& [status, advice] : kAdvice) {
    if (error == status.message()) return advice;
  }
  return {};
}

}  // namespace raftkv::tools::ctl
