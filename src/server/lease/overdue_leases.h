// Decides in which order overdue leases end, so that one client's crowd delays nobody else's lease.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "common/shares/fair_queue.h"
#include "server/lease/lease_owners.h"

namespace raftkv::server {

// Clients take turns, then the connections of a client, and then the groups of a connection. Leases
// without an owner count as one more client, with a connection for each TTL.
//
// The first lease of a connection that had none waiting is a newcomer, and goes ahead of all that. A
// round of turns can take long if leases have many keys. Not thread-safe.
class OverdueLeases {
 public:
  // Names the leases that can't be told apart, which end in the order of their arrival.
  struct Group {
    LeaseOwner owner = 0;
    uint64_t ttl_s = 0;
    int64_t deadline_slot = 0;

    auto operator<=>(const Group&) const = default;
  };

  bool empty() const { return groups_.empty(); }
  bool has_newcomer() const { return !newcomers_.empty(); }

  // `has_had_turn` says that the lease was taken before, so that it is no newcomer.
  void Add(const Group& group, int64_t id, bool has_had_turn);
  // Removes the next lease and returns its id. There must be one.
  int64_t Take();
  int64_t TakeNewcomer();

 private:
  struct Ids {
    std::vector<int64_t> all;
    size_t taken = 0;
  };
  using Groups = std::map<Group, Ids>;
  using Turns = FairQueue<Groups::iterator>;

  int64_t TakeFrom(Turns* queue);

  // Each group is in one of the two queues, once. So a lease takes only the memory of its id.
  Groups groups_;
  Turns newcomers_;
  Turns others_;
  uint64_t newcomers_in_a_row_ = 0;
};

}  // namespace raftkv::server
