// Says what a user without the role root may learn from the Activity service.
#pragma once

#include <algorithm>
#include <string>

#include "activity.pb.h"
#include "common/usage/prefix_end.h"
#include "server/api/call_rights.h"
#include "store/kv_store.h"

namespace raftkv::server {

inline bool MayReadPrefix(const NonRootUser& caller, const std::string& prefix) {
  // No key is empty, so a right to all keys may begin at the zero byte.
  return caller.user.rights->reads.Covers(prefix.empty() ? std::string(1, '\0') : prefix,
                                          PrefixEnd(prefix));
}

struct ByPrefix : AnyUser {
  template <typename Request>
  static Status Check(const NonRootUser& caller, const Request& request) {
    return MayReadPrefix(caller, request.prefix()) ? Status::Ok() : ErrPermissionDenied();
  }
};

struct BySubject : AnyUser {
  static Status Check(const NonRootUser& /*caller*/, const raftkvpb::RecentRequest& request) {
    const bool is_for_root = request.subject() >= raftkvpb::RecentRequest::EVENTS;
    return is_for_root ? ErrPermissionDenied() : Status::Ok();
  }
};

// Leaves only the user's own calls, and only keys that the user may read.
inline Status LimitAnswer(const NonRootUser* caller, const store::KvStore& /*store*/,
                          raftkvpb::RecentResponse* response) {
  if (caller == nullptr || !response->events().empty()) return ErrPermissionDenied();
  const auto remove = [](auto* rows, const auto& is_hidden) {
    rows->erase(std::remove_if(rows->begin(), rows->end(), is_hidden), rows->end());
  };
  const auto is_of_others = [caller](const auto& row) {
    return row.client().user() != caller->name;
  };
  remove(response->mutable_slow(), is_of_others);
  remove(response->mutable_clients(), is_of_others);
  remove(response->mutable_lease_users(), is_of_others);
  remove(response->mutable_traffic(),
         [caller](const auto& row) { return !MayReadPrefix(*caller, row.prefix()); });
  for (raftkvpb::SlowRequest& slow : *response->mutable_slow()) {
    if (caller->user.rights->reads.Covers(slow.key(), slow.range_end()) &&
        (!slow.is_key_cut() || MayReadPrefix(*caller, slow.key()))) {
      continue;
    }
    slow.clear_key();
    slow.clear_range_end();
    slow.clear_is_key_cut();
  }
  return Status::Ok();
}

}  // namespace raftkv::server
