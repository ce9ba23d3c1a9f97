// The deadlines of leases. Only the leader has them, and only in memory: it says which leases are
// over, through the log, and answers renewals without the log.
//
// Without threads and clock: the caller passes in the time, and proposes what it is given
// (lease_member.h).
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
#include "store/records/lease.h"

namespace raftkv::server {

struct LeaseKeeperOptions {
  // For how long this node may renew leases after a quorum has followed it, though there may be
  // another leader by then; and so the time that a new leader adds to all leases.
  std::chrono::milliseconds election_timeout{1000};
};

// What has become of a command that was proposed.
enum class LeaseFate {
  kApplied,
  kRefused,  // it is not in the log, and never will be
  kUnknown,  // it may yet be applied
};

// What a leader knows of a lease.
struct LeaseStanding {
  int64_t ttl_s = 0;   // as granted; 0: there is no such lease
  int64_t rest_s = 0;  // until its deadline, rounded down; 0 when that has passed

  bool operator==(const LeaseStanding&) const = default;
};

struct LeaseCounts {
  size_t leases = 0;
  size_t overdue = 0;  // their deadline has passed, and they are still there
};

// Not thread-safe.
//
// Time does not pass for leases while the process stands still (stopped, or its machine suspended):
// nobody could renew them. It notices when it was not called for kStandstill, so call Tick at least
// every kTick.
class LeaseKeeper {
 public:
  using Clock = std::chrono::steady_clock;
  using Time = Clock::time_point;

  static constexpr auto kTick = std::chrono::milliseconds(100);
  static constexpr auto kStandstill = std::chrono::seconds(1);
  // How often the rest of a long lease is noted in the log.
  static constexpr auto kCheckpointEvery = std::chrono::minutes(5);

  explicit LeaseKeeper(const LeaseKeeperOptions& options) : options_(options) {}

  // Begins to keep the leases, as the leader of `term`. Call it when this node has applied an entry
  // of that term. Pass the leases that exist to Load, and everything that happens to them to
  // OnEvent; an event that Load already knew of does no harm.
  void Lead(Term term, Time now);
  // Forgets everything.
  void StepDown();
  // Returns the term in which this node keeps the leases, or none.
  Term term() const { return term_; }

  // Takes a lease of the applied state. It gets its full TTL, or what the last checkpoint has left
  // it, and an election timeout: a former leader may have renewed it that late.
  void Load(const store::Lease& lease, Time now);
  void OnEvent(const store::LeaseEvent& event, Time now);

  // Reports that a quorum has followed this node at `asked` or later.
  void OnQuorum(Time asked) { quorum_ = std::max(quorum_, asked); }
  // Returns whether that was less than an election timeout ago: only then does this node renew
  // leases or end them.
  bool HasQuorum(Time now) const { return now < quorum_ + options_.election_timeout; }

  enum class Renewal {
    kDone,
    kOver,     // the lease is over, though it may still be there
    kUnknown,  // there is none, or it was not loaded yet, or its event has not come yet
    kWait,     // ask again after the next event, quorum or end of a command
  };
  // Gives a lease its full TTL again.
  Renewal Renew(int64_t id, Time now);
  // Returns what is known of a lease, which may not have been loaded yet.
  std::optional<LeaseStanding> Find(int64_t id, Time now);

  // Notices deadlines that have passed.
  void Tick(Time now);

  // Returns leases to end now, or nothing. Propose them as kLeaseExpire, in term() only, and report
  // the end. One such command is under way at a time. `cost` is how long it took to apply.
  std::optional<store::LeaseExpiry> TakeExpiry(Time now);
  void OnExpiryEnd(LeaseFate fate, Time now, std::chrono::microseconds cost);

  // The same for rests to note, as kLeaseCheckpoint.
  std::optional<store::LeaseCheckpoint> TakeCheckpoint(Time now);
  void OnCheckpointEnd(LeaseFate fate, Time now);

  // Returns whether something is to be proposed that HasQuorum holds up.
  bool WantsQuorum(Time now) const;
  // Returns when TakeExpiry or TakeCheckpoint may have something, if that is before the next tick.
  std::optional<Time> NextCommand() const;

  LeaseCounts counts() const;

 private:
  using Ms = int64_t;      // since Lead, without the time in which the process stood still
  using Place = uint32_t;  // of a lease in leases_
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
    bool checkpointed : 1 = false;  // the log may know a rest, which a renewal must take back
    bool clearing : 1 = false;      // it waits in clears_, or in a command
    // The list of its slot of the wheel. `slot` counts from Lead; 0: it is in no slot.
    uint32_t slot = 0;
    Place next = kNone;
    Place previous = kNone;
  };

  Ms Observe(Time now);
  Entry* Look(int64_t id);
  Entry* Look(int64_t id, Index granted);
  Entry* Add(const store::Lease& lease, Ms deadline);
  void Remove(Entry* entry);
  void GrowIndex();
  size_t IndexSlotOf(int64_t id) const;

  static Ms TtlMs(const Entry& entry) { return static_cast<Ms>(entry.ttl_s) * 1000; }
  void Schedule(Entry* entry, Ms lived);
  void Unlink(Entry* entry);
  void Visit(uint32_t slot, Ms lived);
  void AddOverdue(Entry* entry);

  const LeaseKeeperOptions options_;
  Term term_;
  Time began_{};
  Time seen_{};
  Clock::duration stood_still_{};
  Time quorum_{};

  // The leases, each at a place of its own for as long as it exists, and a hash table of these
  // places by id: with linear probing and at most three quarters full.
  std::deque<Entry> leases_;
  std::vector<Place> free_;
  std::vector<Place> index_;
  size_t count_ = 0;

  std::vector<Place> wheel_;  // heads of the slots' lists
  uint32_t visited_ = 0;      // the last slot whose time has come

  // Ids may be in here that were renewed or revoked since.
  std::deque<int64_t> overdue_;
  size_t overdue_count_ = 0;
  std::deque<int64_t> checkpoints_;
  std::vector<int64_t> clears_;

  std::optional<store::LeaseExpiry> expiry_;  // under way
  ExpiryPace pace_;
  std::optional<store::LeaseCheckpoint> checkpoint_;
  Time next_checkpoint_{};
};

}  // namespace raftkv::server
