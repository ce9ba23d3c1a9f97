// Stores the state of a way back in the old cluster, as leases with reserved ids. A key would not do,
// because writing it makes a revision that the other cluster lacks. Granting a lease makes none.
#pragma once

#include <cstdint>
#include <ostream>
#include <vector>

#include "tools/ctl/migrate/lease_renewer.h"
#include "tools/ctl/migrate/side.h"

namespace raftkv::tools::ctl {

// Returns the ids of all leases but the reserved ones.
StatusOr<std::vector<int64_t>> ListClientLeases(Side* side);
bool IsReservedLease(int64_t id);

// The marker says that `old_side` follows the cluster with the id `cluster`. Without it, a command that
// is restarted by mistake could write to an etcd that serves clients again.
Status SetWayBackMarker(Side* old_side, uint64_t cluster);
StatusOr<bool> HasWayBackMarker(Side* old_side, uint64_t cluster);
Status RemoveWayBackMarker(Side* old_side, uint64_t cluster);

// Lets only one process at a time write to the old cluster.
class WriterLock {
 public:
  // Both must outlive this object.
  WriterLock(Side* old_side, std::ostream* out) : side_(old_side), out_(out), renewer_(old_side) {}

  bool IsHeld();
  // Waits until the lock of a killed process has expired. Fails if another process keeps it.
  Status Acquire();
  Status Release();

 private:
  StatusOr<bool> HasRival();

  Side* const side_;
  std::ostream* const out_;
  LeaseRenewer renewer_;
  int64_t id_ = 0;  // 0: not held
};

}  // namespace raftkv::tools::ctl
