#include "server/lease/lease_keeper.h"

#include <utility>

#include "common/mutation.h"

namespace raftkv::server {
namespace {

using std::chrono::duration_cast;
using std::chrono::milliseconds;

constexpr int64_t kSlotMs = 500;
// The wheel turns once in 68 minutes. A lease with a later deadline is looked at once a turn.
constexpr uint32_t kWheelSlots = 8192;
constexpr int64_t kCheckpointMs =
    duration_cast<milliseconds>(LeaseKeeper::kCheckpointEvery).count();
constexpr size_t kCheckpointSize = 1000;
// Checkpoints are small writes to small records, so a fixed pace will do: 10,000 leases a second.
constexpr auto kCheckpointPause = milliseconds(100);

// Neighbouring ids must not fill neighbouring places. The constant is 2^64 divided by the golden
// ratio.
uint64_t Scatter(int64_t id) {
  const uint64_t product = static_cast<uint64_t>(id) * 0x9e3779b97f4a7c15u;
  return product ^ (product >> 32);
}

}  // namespace

// --- Time -------------------------------------------------------------------------------------

LeaseKeeper::Ms LeaseKeeper::Observe(Time now) {
  if (now > seen_) {
    if (is_paused_ || now - seen_ > kStandstill) stood_still_ += now - seen_;
    seen_ = now;
  }
  return duration_cast<milliseconds>(seen_ - began_ - stood_still_).count();
}

void LeaseKeeper::SetPaused(bool is_paused, Time now) {
  Observe(now);
  is_paused_ = is_paused;
}

void LeaseKeeper::Lead(Term term, Time now) {
  StepDown();
  term_ = term;
  began_ = now;
  seen_ = now;
  stood_still_ = {};
  wheel_.assign(kWheelSlots, kNone);
  visited_ = 0;
}

void LeaseKeeper::StepDown() {
  term_ = Term();
  quorum_ = Time();
  KeepOwners();
  leases_.clear();
  free_ = {};
  index_ = {};
  count_ = 0;
  wheel_ = {};
  overdue_ = {};
  overdue_count_ = 0;
  checkpoints_ = {};
  clears_ = {};
  expiry_.reset();
  checkpoint_.reset();
  pace_ = {};
}

// Moves the owners out of the table. Those of leases that were not loaded yet are lost.
void LeaseKeeper::KeepOwners() {
  if (count_ == 0) return;
  std::vector<std::pair<Index, LeaseOwner>> grants;
  for (const Entry& entry : leases_) {
    if (entry.id != 0 && entry.owner != 0) grants.emplace_back(entry.granted, entry.owner);
  }
  std::ranges::sort(grants);
  owners_ = {};
  for (const auto& [granted, owner] : grants) owners_.Add(granted, owner);
}

// --- The table --------------------------------------------------------------------------------

size_t LeaseKeeper::IndexSlotOf(int64_t id) const {
  const size_t mask = index_.size() - 1;
  size_t at = Scatter(id) & mask;
  while (index_[at] != kNone && leases_[index_[at]].id != id) at = (at + 1) & mask;
  return at;
}

LeaseKeeper::Entry* LeaseKeeper::Look(int64_t id) {
  if (count_ == 0) return nullptr;
  const Place place = index_[IndexSlotOf(id)];
  return place == kNone ? nullptr : &leases_[place];
}

LeaseKeeper::Entry* LeaseKeeper::Look(int64_t id, Index granted) {
  Entry* entry = Look(id);
  return entry != nullptr && entry->granted == granted ? entry : nullptr;
}

void LeaseKeeper::GrowIndex() {
  index_.assign(std::max<size_t>(index_.size() * 2, 64), kNone);
  for (Place place = 0; place < leases_.size(); ++place) {
    if (leases_[place].id != 0) index_[IndexSlotOf(leases_[place].id)] = place;
  }
}

LeaseKeeper::Entry* LeaseKeeper::Add(const store::Lease& lease, Ms deadline) {
  // One that had this id before, and whose end has yet to be heard of.
  if (Entry* former = Look(lease.id)) Remove(former);
  if ((count_ + 1) * 4 > index_.size() * 3) GrowIndex();
  Place place = static_cast<Place>(leases_.size());
  if (free_.empty()) {
    leases_.emplace_back();
  } else {
    place = free_.back();
    free_.pop_back();
  }
  index_[IndexSlotOf(lease.id)] = place;
  ++count_;
  Entry& entry = leases_[place];
  entry = {};
  entry.id = lease.id;
  entry.granted = lease.granted;
  entry.deadline = deadline;
  entry.ttl_s = static_cast<uint64_t>(lease.ttl_s);
  entry.checkpointed = lease.remaining_s != 0;
  entry.ending = lease.ending;
  entry.owner = owners_.Take(lease.granted);
  return &entry;
}

void LeaseKeeper::Remove(Entry* entry) {
  Unlink(entry);
  if (entry->overdue) --overdue_count_;
  // What was put further on because this place was taken moves up, so that it is still found.
  const size_t mask = index_.size() - 1;
  size_t hole = IndexSlotOf(entry->id);
  free_.push_back(index_[hole]);
  for (size_t at = (hole + 1) & mask; index_[at] != kNone; at = (at + 1) & mask) {
    const size_t home = Scatter(leases_[index_[at]].id) & mask;
    if (((at - home) & mask) < ((at - hole) & mask)) continue;
    index_[hole] = index_[at];
    hole = at;
  }
  index_[hole] = kNone;
  entry->id = 0;
  --count_;
}

// --- The wheel --------------------------------------------------------------------------------

// Puts a lease where it is looked at next: at its deadline, or before that when its rest is to be
// noted, which is due every kCheckpointEvery after a renewal.
void LeaseKeeper::Schedule(Entry* entry, Ms lived) {
  Ms due = entry->deadline;
  if (TtlMs(*entry) > kCheckpointMs) {
    const Ms renewed = entry->deadline - TtlMs(*entry);
    const Ms turns = std::max<Ms>(lived - renewed, 0) / kCheckpointMs + 1;
    due = std::min(due, renewed + turns * kCheckpointMs);
  }
  // Rounded up: never early. Years ahead is as good as the last slot that can be counted.
  const Ms slot = std::max<Ms>((due + kSlotMs - 1) / kSlotMs, visited_ + 1);
  entry->slot = static_cast<uint32_t>(std::min<Ms>(slot, UINT32_MAX));
  Place& head = wheel_[entry->slot % kWheelSlots];
  const Place place = index_[IndexSlotOf(entry->id)];
  entry->previous = kNone;
  entry->next = head;
  if (head != kNone) leases_[head].previous = place;
  head = place;
}

void LeaseKeeper::Unlink(Entry* entry) {
  if (entry->slot == 0) return;
  if (entry->previous == kNone) {
    wheel_[entry->slot % kWheelSlots] = entry->next;
  } else {
    leases_[entry->previous].next = entry->next;
  }
  if (entry->next != kNone) leases_[entry->next].previous = entry->previous;
  entry->slot = 0;
}

void LeaseKeeper::AddOverdue(Entry* entry, bool has_had_turn) {
  Unlink(entry);
  if (!entry->overdue) ++overdue_count_;
  entry->overdue = true;
  overdue_.Add({entry->owner, entry->ttl_s, entry->deadline / kSlotMs}, entry->id, has_had_turn);
}

// A renewal does not move its lease on the wheel, so some are looked at too early.
void LeaseKeeper::Visit(uint32_t slot, Ms lived) {
  for (Place place = wheel_[slot % kWheelSlots]; place != kNone;) {
    Entry& entry = leases_[place];
    place = entry.next;
    if (entry.slot > slot) continue;  // its turn is another one
    Unlink(&entry);
    if (entry.deadline <= lived) {
      AddOverdue(&entry);
      continue;
    }
    if (lived - (entry.deadline - TtlMs(entry)) >= kCheckpointMs) checkpoints_.push_back(entry.id);
    Schedule(&entry, lived);
  }
}

void LeaseKeeper::Tick(Time now) {
  const Ms lived = Observe(now);
  if (term_.none()) return;
  while ((visited_ + 1) * kSlotMs <= lived) Visit(++visited_, lived);
}

// --- What happens to leases -------------------------------------------------------------------

void LeaseKeeper::Load(const store::Lease& lease, Time now) {
  const Ms lived = Observe(now);
  if (term_.none() || Look(lease.id, lease.granted) != nullptr) return;
  Ms left = (lease.remaining_s != 0 ? lease.remaining_s : lease.ttl_s) * 1000;
  if (Mutated(Mutation::kLeaseShort)) left = 0;
  if (Mutated(Mutation::kLeaseNoGrace)) left -= options_.election_timeout.count();
  Entry* const entry = Add(lease, lived + left + options_.election_timeout.count());
  if (lease.ending) {
    AddOverdue(entry);
  } else {
    Schedule(entry, lived);
  }
}

void LeaseKeeper::FollowOwners(const store::LeaseEvent& event) {
  using enum store::LeaseEvent::Kind;
  if (event.kind == kGranted && term_.none()) owners_.Add(event.lease.granted, event.owner);
  if (event.kind == kGone) owners_.Take(event.lease.granted);
  // A snapshot does not say which leases have ended.
  if (event.kind == kReplaced) owners_ = {};
}

void LeaseKeeper::OnEvent(const store::LeaseEvent& event, Time now) {
  const Ms lived = Observe(now);
  FollowOwners(event);
  if (term_.none()) return;
  const store::Lease& lease = event.lease;
  Entry* entry = Look(lease.id, lease.granted);
  switch (event.kind) {
    case store::LeaseEvent::Kind::kGranted:
      if (entry == nullptr) {
        entry = Add(lease, lived + lease.ttl_s * 1000);
        Schedule(entry, lived);
      }
      entry->owner = event.owner;
      return;
    case store::LeaseEvent::Kind::kGone:
      if (entry != nullptr) Remove(entry);
      return;
    case store::LeaseEvent::Kind::kEnding:
      // If this comes from an expiry that is under way, its end would repeat it.
      if (entry == nullptr) return;
      entry->ending = true;
      if (!entry->condemned && !entry->overdue) AddOverdue(entry);
      return;
    case store::LeaseEvent::Kind::kCheckpointed:  // it has counted since its commit
    case store::LeaseEvent::Kind::kReplaced:      // not while this node leads
      return;
  }
}

LeaseKeeper::Renewal LeaseKeeper::Renew(int64_t id, Time now) {
  const Ms lived = Observe(now);
  if (!HasQuorum(now)) return Renewal::kWait;
  Entry* const entry = Look(id);
  if (entry == nullptr) return Renewal::kUnknown;
  if (entry->ending) return Renewal::kOver;
  if (entry->condemned) return Renewal::kWait;
  if (entry->checkpointed) {
    // Another leader would give it only that rest.
    if (!entry->clearing) clears_.push_back(id);
    entry->clearing = true;
    return Renewal::kWait;
  }
  // A renewal keeps the grace period from Load, in which the former leader may still renew too.
  entry->deadline = std::max(entry->deadline, lived + TtlMs(*entry));
  if (entry->overdue) {
    entry->overdue = false;
    --overdue_count_;
    Schedule(entry, lived);
  }
  return Renewal::kDone;
}

std::optional<LeaseStanding> LeaseKeeper::Find(int64_t id, Time now) {
  const Ms lived = Observe(now);
  const Entry* const entry = Look(id);
  if (entry == nullptr) return std::nullopt;
  const auto ttl_s = static_cast<int64_t>(entry->ttl_s);
  const bool over = entry->ending || entry->condemned;
  const int64_t rest_s = over ? 0 : std::max<Ms>(entry->deadline - lived, 0) / 1000;
  return LeaseStanding{ttl_s, std::min(rest_s, ttl_s)};
}

// --- Commands ---------------------------------------------------------------------------------

std::optional<store::LeaseExpiry> LeaseKeeper::TakeExpiry(Time now) {
  Tick(now);
  if (expiry_) return std::nullopt;
  if (overdue_.empty()) pace_.OnIdle();
  if (now < pace_.next_for_newcomers() || !HasQuorum(now)) return std::nullopt;
  const bool is_rested = now >= pace_.next();
  store::LeaseExpiry expiry;
  expiry.term = term_;
  while ((is_rested ? !overdue_.empty() : overdue_.has_newcomer()) &&
         expiry.leases.size() < pace_.size()) {
    Entry* const entry = Look(is_rested ? overdue_.Take() : overdue_.TakeNewcomer());
    if (entry == nullptr || !entry->overdue) continue;
    entry->overdue = false;
    --overdue_count_;
    entry->condemned = true;
    expiry.leases.push_back({entry->id, entry->granted});
  }
  if (expiry.leases.empty()) return std::nullopt;
  expiry_ = expiry;
  pace_.OnProposed(now);
  return expiry;
}

// A lease that is still there has to be ended again, whatever the reason.
void LeaseKeeper::OnExpiryEnd(LeaseFate fate, Time now, std::chrono::microseconds cost) {
  if (!expiry_) return;
  const store::LeaseExpiry expiry = *std::exchange(expiry_, std::nullopt);
  if (fate == LeaseFate::kApplied) {
    pace_.OnApplied(expiry.leases.size(), now, cost);
  } else {
    pace_.OnRefused(now);
  }
  for (const store::LeaseExpiry::One& one : expiry.leases) {
    Entry* const entry = Look(one.id, one.granted);
    if (entry == nullptr) continue;
    // While this command or an earlier one may yet be applied, the lease can't be renewed. A
    // refusal says nothing about earlier ones.
    if (fate != LeaseFate::kRefused) entry->in_doubt = fate == LeaseFate::kUnknown;
    entry->condemned = entry->in_doubt;
    AddOverdue(entry, /*has_had_turn=*/fate == LeaseFate::kApplied);
  }
}

std::optional<store::LeaseCheckpoint> LeaseKeeper::TakeCheckpoint(Time now) {
  const Ms lived = Observe(now);
  if (checkpoint_ || !HasQuorum(now)) return std::nullopt;
  store::LeaseCheckpoint checkpoint;
  checkpoint.term = term_;
  // Clients wait for these.
  while (!clears_.empty() && checkpoint.leases.size() < kCheckpointSize) {
    const Entry* const entry = Look(clears_.back());
    clears_.pop_back();
    if (entry != nullptr && entry->clearing) {
      checkpoint.leases.push_back({entry->id, entry->granted, 0});
    }
  }
  while (now >= next_checkpoint_ && !checkpoints_.empty() &&
         checkpoint.leases.size() < kCheckpointSize) {
    Entry* const entry = Look(checkpoints_.front());
    checkpoints_.pop_front();
    if (entry == nullptr || entry->clearing || entry->condemned || entry->ending) continue;
    const Ms rest = entry->deadline - lived;
    if (rest <= 0 || TtlMs(*entry) - rest < kCheckpointMs) continue;  // renewed since
    // From now on, as the command can't be taken back.
    entry->checkpointed = true;
    checkpoint.leases.push_back({entry->id, entry->granted, (rest + 999) / 1000});
  }
  if (checkpoint.leases.empty()) return std::nullopt;
  checkpoint_ = checkpoint;
  return checkpoint;
}

// Of those that noted a rest, nothing is to be repeated: the next ones are due in a while.
void LeaseKeeper::OnCheckpointEnd(LeaseFate fate, Time now) {
  if (!checkpoint_) return;
  const store::LeaseCheckpoint checkpoint = *std::exchange(checkpoint_, std::nullopt);
  next_checkpoint_ = now + kCheckpointPause;
  for (const store::LeaseCheckpoint::One& one : checkpoint.leases) {
    Entry* const entry = Look(one.id, one.granted);
    if (entry == nullptr) continue;
    if (fate != LeaseFate::kApplied) {
      if (entry->clearing) clears_.push_back(one.id);
    } else if (one.remaining_s == 0) {
      entry->checkpointed = false;
      entry->clearing = false;
    }
  }
}

bool LeaseKeeper::WantsQuorum(Time now) const {
  if (term_.none() || now < quorum_ + options_.election_timeout / 2) return false;
  return !overdue_.empty() || !checkpoints_.empty() || !clears_.empty();
}

std::optional<LeaseKeeper::Time> LeaseKeeper::NextCommand() const {
  std::optional<Time> next;
  if (!overdue_.empty() && !expiry_)
    next = overdue_.has_newcomer() ? pace_.next_for_newcomers() : pace_.next();
  if (checkpoint_) return next;
  if (!clears_.empty()) return Time();
  if (!checkpoints_.empty()) next = std::min(next.value_or(next_checkpoint_), next_checkpoint_);
  return next;
}

LeaseCounts LeaseKeeper::counts() const { return {count_, overdue_count_}; }

}  // namespace raftkv::server
