#include "server/lease/overdue_leases.h"

#include <iterator>

namespace raftkv::server {
namespace {

Holder HolderOfGroup(const OverdueLeases::Group& group) {
  return group.owner == 0 ? Holder{0, group.ttl_s} : HolderOfLeaseOwner(group.owner);
}

}  // namespace

void OverdueLeases::Add(const Group& group, int64_t id, bool has_had_turn) {
  const auto [it, is_new] = groups_.try_emplace(group);
  it->second.all.push_back(id);
  if (!is_new) return;
  // The groups of one holder are neighbours in the map.
  const Holder holder = HolderOfGroup(group);
  const bool has_more =
      (it != groups_.begin() && HolderOfGroup(std::prev(it)->first) == holder) ||
      (std::next(it) != groups_.end() && HolderOfGroup(std::next(it)->first) == holder);
  (has_more || has_had_turn ? others_ : newcomers_).Push(holder, 1, it);
}

int64_t OverdueLeases::Take() {
  // An endless stream of newcomers must leave some turns to the others.
  constexpr uint64_t kNewcomersInARow = 7;
  if (others_.empty() || (!newcomers_.empty() && newcomers_in_a_row_++ < kNewcomersInARow))
    return TakeNewcomer();
  newcomers_in_a_row_ = 0;
  return TakeFrom(&others_);
}

int64_t OverdueLeases::TakeNewcomer() { return TakeFrom(&newcomers_); }

int64_t OverdueLeases::TakeFrom(Turns* queue) {
  const auto group = queue->Pop();
  Ids& ids = group->second;
  const int64_t id = ids.all[ids.taken++];
  if (ids.taken == ids.all.size()) {
    groups_.erase(group);
    return id;
  }
  // Leases whose expiry is refused come back to their group, so it may never get empty.
  if (ids.taken * 2 > ids.all.size()) {
    ids.all.erase(ids.all.begin(), ids.all.begin() + static_cast<ptrdiff_t>(ids.taken));
    ids.taken = 0;
  }
  others_.Push(HolderOfGroup(group->first), 1, group);
  return id;
}

}  // namespace raftkv::server
