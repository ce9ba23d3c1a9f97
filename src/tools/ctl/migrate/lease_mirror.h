// Gives the copy of a cluster the leases of the original, with the same ids and TTLs.
//
// The clients that hold the leases still renew them at the original. So a thread renews each lease at
// the copy for as long as the original has it, or until this object is destroyed.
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
  // Creates the mirror. Both sides must outlive it. A lease that has already ended at the original is
  // still needed until the deletion of its keys is copied, and gets the TTL `ended_ttl_s`.
  LeaseMirror(Side* original, Side* copy, int64_t ended_ttl_s)
      : original_(original), copy_(copy), ended_ttl_s_(ended_ttl_s), renewer_(copy) {}

  // Renews the leases that the copy has already, and mirrors them from now on.
  Status Adopt();

  // Grants a lease at the copy, unless that was done before.
  Status Add(int64_t id);
  // Makes the next Add of each lease check its TTL again, because a client may reuse an id.
  void Recheck() { checked_.clear(); }
  // Call this when the copy no longer has a lease.
  void Forget(int64_t id);

  // Adds the original's new leases. Revokes those that have ended there, once the deletion of their
  // keys is copied. So this never makes a revision.
  Status Update();

  // Returns the leases that have expired at the copy, and forgets them.
  std::vector<int64_t> TakeLost();
  // Returns the leases whose TTL is not the original's. It can't be changed while they have keys.
  const std::set<int64_t>& unequal() const { return unequal_; }
  size_t size() const { return ttls_.size(); }

 private:
  Status Mirror(int64_t id, bool is_needed);

  Side* const original_;
  Side* const copy_;
  const int64_t ended_ttl_s_;
  std::map<int64_t, int64_t> ttls_;  // of the leases at the copy
  std::set<int64_t> checked_;
  std::set<int64_t> unequal_;
  LeaseRenewer renewer_;
};

}  // namespace raftkv::tools::ctl
