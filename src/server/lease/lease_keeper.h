// Keeps the deadlines of leases. Only the leader has them, and only in memory. It ends expired
// leases through the log, and answers renewals without the log.
//
// Uses no threads and no clock. The caller (lease_member.h) passes in the time, and proposes the
// commands that the keeper returns.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "common/types.h"
#include "server/lease/expiry_pace.h"
#include "server/lease/lease_owners.h"
#include "server/lease/overdue_leases.h"
#include "store/records/lease.h"

namespace raftkv::server {

struct LeaseKeeperOptions {
  // How long this node may renew leases after a quorum has confirmed it as leader. There may be
  // another leader by then, so a new leader adds this time to all leases.
  std::chrono::milliseconds election_timeout{1000};
};

// Says what has become of a proposed command.
enum class LeaseFate {
  kApplied,
  kRefused,  // it is not in the log, and never will be
  kUnknown,  // it may yet be applied
};

// Holds what a leader knows of a lease.
struct LeaseStanding {
  int64_t ttl_s = 0;   // as granted; 0: there is no such lease
  int64_t rest_s = 0;  // until its deadline, rounded down; 0 when that has passed

  bool operator==(const LeaseStanding&) const = default;
};

struct LeaseCounts {
  size_t leases = 0;
  size_t overdue = 0;  // their deadline has passed, and they are still there
};

// Tracks when each lease expires. Not thread-safe.
//
// Time does not pass for leases while the process is stopped or its machine is suspended, because
// nobody could renew them. The keeper assumes such a pause when it was not called for kStandstill,
// so call Tick at least every kTick.
class LeaseKeeper {
 public:
  using Clock = std::chrono::steady_clock;
  using Time = Clock::time_point;

  static constexpr auto kTick = std::chrono::milliseconds(100);
  static constexpr auto kStandstill = std::chrono::seconds(1);
  // How often the remaining time of a long lease is recorded in the log.
  static constexpr auto kCheckpointEvery = std::chrono::minutes(5);

  explicit LeaseKeeper(const LeaseKeeperOptions& options) : options_(options) {}

  // Begins to keep the leases, as the leader of `term`. Pass the leases that exist to Load, and
  // everything that happens to them to OnEvent; an event that the loaded lease already reflects does
  // no harm.
  void Lead(Term term, Time now);
  // Forgets everything but whose the leases are.
  void StepDown();
  // Returns the term in which this node keeps the leases, or none.
  Term term() const { return term_; }

  // Adds a lease from the applied state. The lease gets its full TTL, or the remaining time from
  // its last checkpoint. It also gets an election timeout, because a former leader may have renewed
  // it that late.
  void Load(const store::Lease& lease, Time now);
  // Call it also while this node does not lead, so that it knows the owners of leases once it does.
  void OnEvent(const store::LeaseEvent& event, Time now);

  // Reports that a quorum has confirmed this node as leader at the time `asked` or later.
  void OnQuorum(Time asked) { quorum_ = std::max(quorum_, asked); }
  // Returns whether a quorum has confirmed this node less than an election timeout ago. Only then
  // does this node renew leases or end them.
  bool HasQuorum(Time now) const { return now < quorum_ + options_.election_timeout; }

  enum class Renewal {
    kDone,
    kOver,     // the lease is over, though it may still be there
    kUnknown,  // there is none, or it was not loaded yet, or its event has not come yet
    kWait,     // ask again after the next event, quorum or end of a command
  };
  // Gives a lease its full TTL again.
  Renewal Renew(int64_t id, Time now);
  // Returns a lease's TTL and remaining time, or nothing if the keeper does not have the lease
  // (which may not have been loaded yet).
  std::optional<LeaseStanding> Find(int64_t id, Time now);

  // Returns whether the keeper has the lease that the entry `granted` has made.
  bool Has(int64_t id, Index granted) { return Look(id, granted) != nullptr; }

  // Notices deadlines that have passed.
  void Tick(Time now);
  // While paused, no time passes for leases, but they can be renewed. StepDown does not end a pause.
  void SetPaused(bool is_paused, Time now);

  // Returns leases to end now, or nothing. Propose them as kLeaseExpire, in term() only, and report
  // the result to OnExpiryEnd. One such command is under way at a time. `cost` is how long it took
  // to apply.
  std::optional<store::LeaseExpiry> TakeExpiry(Time now);
  void OnExpiryEnd(LeaseFate fate, Time now, std::chrono::microseconds cost);

  // Returns remaining times to record in the log, or nothing. Propose them as kLeaseCheckpoint,
  // under the same rules as for TakeExpiry, and report the result to OnCheckpointEnd.
  std::optional<store::LeaseCheckpoint> TakeCheckpoint(Time now);
  void OnCheckpointEnd(LeaseFate fate, Time now);

  // Returns whether to ask a quorum again, because something is to be proposed and the last
  // confirmation is at least half an election timeout old.
  bool WantsQuorum(Time now) const;
  // Returns when TakeExpiry or TakeCheckpoint may have something, if that is before the next tick.
  std::optional<Time> NextCommand() const;

  LeaseCounts counts() const;

 private:
  using Ms = int64_t;      // since Lead, without the time in which the process stood still
  using Place = uint32_t;  // an index into leases_
  static constexpr Place kNone = UINT32_MAX;

  struct Entry {
    int64_t id = 0;  // 0: free
    Index granted;
    Ms deadline = 0;
    uint64_t ttl_s : 40 = 0;
    bool overdue : 1 = false;       // it waits in overdue_
    bool condemned : 1 = false;     // a command that ends it may be in the log
    bool in_doubt : 1 = false;      // such a command has timed out, and may yet be applied
    bool ending : 1 = false;        // applied as over; what is left of its keys must go
    bool checkpointed : 1 = false;  // the log may hold a remaining time; a renewal must clear it
    bool clearing : 1 = false;      // it waits in clears_, or in a command
    // The entry's slot in the timer wheel, and its links in that slot's list. `slot` counts from
    // the call of Lead; 0 means that the entry is in no slot.
    uint32_t slot = 0;
    Place next = kNone;
    Place previous = kNone;
    LeaseOwner owner = 0;
  };

  Ms Observe(Time now);
  Entry* Look(int64_t id);
  Entry* Look(int64_t id, Index granted);
  Entry* Add(const store::Lease& lease, Ms deadline);
  void Remove(Entry* entry);
  void GrowIndex();
  void KeepOwners();
  void FollowOwners(const store::LeaseEvent& event);
  size_t IndexSlotOf(int64_t id) const;

  static Ms TtlMs(const Entry& entry) { return static_cast<Ms>(entry.ttl_s) * 1000; }
  void Schedule(Entry* entry, Ms lived);
  void Unlink(Entry* entry);
  void Visit(uint32_t slot, Ms lived);
  void AddOverdue(Entry* entry, bool has_had_turn = false);

  const LeaseKeeperOptions options_;
  Term term_;
  Time began_{};
  Time seen_{};
  Clock::duration stood_still_{};
  bool is_paused_ = false;
  Time quorum_{};

  // The leases, the free places among them, and a hash table from id to place. A lease keeps its
  // place as long as it exists. The table uses linear probing and is at most three quarters full.
  std::deque<Entry> leases_;
  std::vector<Place> free_;
  std::vector<Place> index_;
  size_t count_ = 0;
  LeaseOwners owners_;  // of the leases that are not in that table

  std::vector<Place> wheel_;  // heads of the slots' lists
  uint32_t visited_ = 0;      // the last slot whose time has come

  // The ids of leases whose deadline has passed. Some may have been renewed or revoked since.
  OverdueLeases overdue_;
  size_t overdue_count_ = 0;
  std::deque<int64_t> checkpoints_;
  std::vector<int64_t> clears_;

  std::optional<store::LeaseExpiry> expiry_;  // under way
  ExpiryPace pace_;
  std::optional<store::LeaseCheckpoint> checkpoint_;
  Time next_checkpoint_{};
};

}  // namespace raftkv::server
