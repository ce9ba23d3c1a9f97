// Learns the leases of a migration's source, so that the target can be given them at the very end.
// Before that they would expire there, and make revisions that the source does not have.
#pragma once

#include <cstdint>
#include <map>
#include <set>

#include "etcd/database.h"
#include "tools/ctl/migrate/side.h"

namespace raftkv::tools::ctl {

class LateLeases {
 public:
  // `source` must outlive this object.
  explicit LateLeases(Side* source) : source_(source) {}

  // Takes the leases of a snapshot, which saves asking for each.
  Status Learn(const etcd::Database& snapshot);
  // Notes that a copied key has this lease; 0 is none.
  void Note(int64_t id);
  // Asks the source which leases there are now, and forgets the others. Those have lost their keys by
  // the source's present revision, so the copy must reach that before the leases are granted.
  Status Refresh();
  // Asks for those that were noted since, and returns the TTL of each lease by its id.
  StatusOr<std::map<int64_t, int64_t>> Complete();

 private:
  Side* const source_;
  std::map<int64_t, int64_t> ttls_;
  std::set<int64_t> noted_;  // the leases whose TTL must be asked for
};

}  // namespace raftkv::tools::ctl
