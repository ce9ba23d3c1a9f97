// Says whose a lease is, in four bytes, and remembers that on members that don't lead.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>

#include "common/shares/holder.h"
#include "common/types.h"

namespace raftkv::server {

// Is a short hash of the client and the connection that asked for a lease; 0: not known. Two that
// collide only share their turns at expiry.
using LeaseOwner = uint32_t;

// Returns the owner of a lease that `holder` asks for at `member`. It is never 0.
LeaseOwner LeaseOwnerFor(Holder holder, NodeId member);
Holder HolderOfLeaseOwner(LeaseOwner owner);

// Holds owners by the log index of the grant, because the applied state has none, and a follower needs
// them once it leads. Not thread-safe.
class LeaseOwners {
 public:
  // Ignores an unknown owner, and a grant that is not later than all that were added.
  void Add(Index granted, LeaseOwner owner);
  // Returns the owner of a grant and forgets it, or returns 0.
  LeaseOwner Take(Index granted);

  // Returns for how many grants it takes memory.
  size_t rows() const { return rows_.size(); }

 private:
  struct Row {
    Index granted;
    LeaseOwner owner = 0;  // 0: it was taken
  };

  std::deque<Row> rows_;  // in the order of the log
  size_t taken_ = 0;
};

}  // namespace raftkv::server
