// Checks answers to calls whose request does not say which keys the answer contains. Removes what
// the caller may not see, or refuses the whole answer.
#pragma once

#include "server/api/call_rights.h"
#include "store/kv_store.h"

namespace raftkv::server {

// Only the answer types below are limited. `caller` is null if the caller is not logged in. These
// functions are not called for users with the role root. They may read the disk if serving the call
// did.

// Refuses to show the keys of a lease unless the user may read them.
inline Status LimitAnswer(const NonRootUser* caller, const store::KvStore& /*store*/,
                          etcdserverpb::LeaseTimeToLiveResponse* response) {
  for (const std::string& key : response->keys()) {
    if (caller == nullptr || !caller->user.rights->reads.Covers(key, "")) {
      return ErrPermissionDenied();
    }
  }
  return Status::Ok();
}

// Refuses to list the leases unless the user may read all keys that are attached to them.
inline Status LimitAnswer(const NonRootUser* caller, const store::KvStore& store,
                          etcdserverpb::LeaseLeasesResponse* response) {
  if (caller == nullptr) return ErrPermissionDenied();
  for (const etcdserverpb::LeaseStatus& lease : response->leases()) {
    RAFTKV_ASSIGN_OR_RETURN(const bool has_others,
                            store.LeaseHasKeyOutside(lease.id(), caller->user.rights->reads));
    if (has_others) return ErrPermissionDenied();
  }
  return Status::Ok();
}

// Leaves only the members' ids and client URLs if the client is not logged in. The client needs
// these to know where to log in.
inline Status LimitAnswer(const NonRootUser* caller, const store::KvStore& /*store*/,
                          etcdserverpb::MemberListResponse* response) {
  if (caller != nullptr) return Status::Ok();
  for (etcdserverpb::Member& member : *response->mutable_members()) {
    member.clear_name();
    member.clear_peerurls();
    member.clear_islearner();
    member.clear_site();
    member.clear_is_standby();
    member.clear_leader_priority();
  }
  return Status::Ok();
}

}  // namespace raftkv::server
