#include "server/lease/lease_owners.h"

#include <algorithm>
#include <utility>

namespace raftkv::server {
namespace {

// This also bounds the turns that a lease waits for if its client opens a connection for each grant.
constexpr uint32_t kOwnerConnections = 1 << 12;
constexpr uint32_t kOwnerClients = UINT32_MAX / kOwnerConnections;

}  // namespace

LeaseOwner LeaseOwnerFor(Holder holder, NodeId member) {
  // A member numbers its connections in a row, so those of about the same age never collide.
  const uint64_t connection = (holder.connection + member.value()) % kOwnerConnections;
  const uint64_t client = 1 + holder.client % kOwnerClients;
  return static_cast<LeaseOwner>(client * kOwnerConnections + connection);
}

Holder HolderOfLeaseOwner(LeaseOwner owner) {
  return {owner / kOwnerConnections, owner % kOwnerConnections};
}

void LeaseOwners::Add(Index granted, LeaseOwner owner) {
  if (owner != 0 && (rows_.empty() || rows_.back().granted < granted))
    rows_.push_back({granted, owner});
}

LeaseOwner LeaseOwners::Take(Index granted) {
  const auto row = std::ranges::lower_bound(rows_, granted, {}, &Row::granted);
  if (row == rows_.end() || row->granted != granted || row->owner == 0) return 0;
  const LeaseOwner owner = std::exchange(row->owner, 0);
  if (++taken_ * 2 > rows_.size()) {
    std::erase_if(rows_, [](const Row& each) { return each.owner == 0; });
    taken_ = 0;
  }
  return owner;
}

}  // namespace raftkv::server
