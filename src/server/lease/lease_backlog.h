// Lists, by lease, the commands that are in this member's log and not yet applied. The applied state
// is up to date for all other leases, however far behind it is (docs/internals/durability.md).
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>

#include "common/types.h"
#include "server/replica/backlog.h"
#include "store/records/command.h"
#include "store/rights/auth_state.h"

namespace raftkv::server {

// Not thread-safe.
class LeaseBacklog {
 public:
  // Bounds the memory. A command that does not fit may concern any lease until it is applied.
  static constexpr size_t kChangesMax = 32768;

  // Describes what one command does to one lease, if it succeeds.
  struct Change {
    int64_t id = 0;
    Index index;
    store::CommandType type = store::CommandType::kLeaseGrant;
    bool has_session = false;
    int64_t ttl_s = 0;        // of a grant
    int64_t remaining_s = 0;  // of a checkpoint
    Index granted;            // of an expiry or a checkpoint: which lease of that id it means
    std::optional<store::Caller> caller;
  };
  // Holds the last entries that may change a lease in each way. They may be applied already.
  struct Pending {
    Index grant;
    Index end;
    Index checkpoint;
  };

  void Update(const BacklogUpdate& update);

  Pending Of(int64_t id) const;
  bool IsApplied(Index index) const { return index <= applied_; }
  // Returns whether all unapplied grants, revocations and expiries are listed.
  bool is_complete() const { return IsApplied(unseen_to_) && IsApplied(dropped_to_); }
  bool is_replaying() const { return !IsApplied(replay_to_); }
  // Returns an index that no command about leases is beyond.
  Index last() const { return last_; }

  // Returns a committed grant, revocation or expiry that settles whether the lease exists and that
  // can't be refused, or null. `auth` holds the applied users.
  const Change* FindDecisive(int64_t id, const store::AuthState& auth) const;
  // Returns the remaining time that the log saves last for a lease. Returns nullopt if the log clears
  // that time, or if the checkpoint is not listed.
  std::optional<int64_t> FindRemainingSeconds(int64_t id, Index granted) const;

 private:
  using Changes = std::multimap<int64_t, Change>;  // those of one lease are in log order

  void Add(const Entry& entry);
  void Add(const Change& change);
  bool CannotBeRefused(const Change& change, const store::AuthState& auth) const;

  Changes changes_;
  std::deque<Changes::iterator> in_log_order_;
  Index last_;
  Index last_copy_;  // a copy from another cluster may grant any lease
  Index last_rights_change_;
  Index unseen_to_;
  Index replay_to_;
  Index dropped_to_;
  Index checkpoints_dropped_to_;
  Index commit_;
  Index applied_;
};

}  // namespace raftkv::server
