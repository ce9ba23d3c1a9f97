// Gives the target of a migration the leases of the source, with the same ids and TTLs.
//
// The clients that hold the leases still renew them at the source. So a thread renews each lease at
// the target for as long as the source has it, or until this object is destroyed.
#pragma once

#include <map>
#include <set>
#include <vector>

#include "tools/ctl/migrate/lease_renewer.h"
#include "tools/ctl/migrate/side.h"

namespace raftkv::tools::ctl {

// All functions block and must be called from one thread.
class LeaseMirror {
 public:
  // Creates the mirror. Both sides must outlive it. A lease that has already ended at the source is
  // still needed until the deletion of its keys is copied, and gets the TTL `ended_ttl_s`.
  LeaseMirror(Side* source, Side* target, int64_t ended_ttl_s)
      : source_(source), target_(target), ended_ttl_s_(ended_ttl_s), renewer_(target) {}

  // Renews the leases that the target has already, and mirrors them from now on.
  Status Adopt();

  // Grants a lease at the target, unless that was done before.
  Status Add(int64_t id);
  // Makes the next Add of each lease check its TTL again, because a client may reuse an id.
  void Recheck() { checked_.clear(); }
  // Call this when the target no longer has a lease.
  void Forget(int64_t id);

  // Adds the source's new leases. Revokes those that have ended there, once the deletion of their
  // keys is copied. So this never makes a revision.
  Status Update();

  // Returns the leases that have expired at the target, and forgets them.
  std::vector<int64_t> TakeLost();
  // Returns the leases whose TTL is not the source's. It can't be changed while they have keys.
  const std::set<int64_t>& unequal() const { return unequal_; }
  size_t size() const { return ttls_.size(); }

 private:
  Status Mirror(int64_t id, bool is_needed);

  Side* const source_;
  Side* const target_;
  const int64_t ended_ttl_s_;
  std::map<int64_t, int64_t> ttls_;  // of the leases at the target
  std::set<int64_t> checked_;
  std::set<int64_t> unequal_;
  LeaseRenewer renewer_;
};

}  // namespace raftkv::tools::ctl
