// Applies the commands that change leases: grants, revokes, expiries and checkpoints.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "common/status.h"
#include "common/types.h"
#include "rpc.pb.h"
#include "store/mvcc/batch_writer.h"
#include "store/records/applied_record.h"
#include "store/records/command.h"
#include "store/records/lease.h"
#include "store/tables/lease_table.h"

namespace raftkv::store {

// Says how many keys one command may delete for the leases that it ends.
struct LeaseEndRoom {
  uint64_t keys_max = UINT64_MAX;
  uint64_t key_bytes_max = UINT64_MAX;

  // Logs and backups hold commands from below kFeatureLevelOfWholeLeases, so their room must never
  // change.
  static LeaseEndRoom Of(const Command& command) {
    return command.ends_leases_whole ? LeaseEndRoom() : LeaseEndRoom{1'000'000, 100'000'000};
  }
};

// The apply thread owns this object, which lives for one batch.
//
// If a lease has more keys than its command has room for, the command deletes the first keys and marks
// the lease as ending. Further revokes or expiries delete the rest.
class LeaseApplier {
 public:
  // Starts a batch. `applied` is kept up to date; its position must be that of the command's entry.
  LeaseApplier(LeaseTable* leases, BatchWriter* writer, AppliedRecord* applied)
      : leases_(leases), writer_(writer), applied_(applied) {}

  Status Grant(const etcdserverpb::LeaseGrantRequest& request);
  // Deletes the lease and, in one revision, its keys in byte order.
  Status Revoke(int64_t id, LeaseEndRoom room);
  // Revokes each lease of the list, each in a revision of its own.
  void Expire(const LeaseExpiry& expiry, LeaseEndRoom room);
  void Checkpoint(const LeaseCheckpoint& checkpoint);

  // Returns what happened to leases in this batch, in order.
  std::vector<LeaseEvent>& events() { return events_; }

 private:
  void End(Lease lease, LeaseEndRoom* room);
  void DeleteKeys(int64_t id, std::span<const std::string_view> keys);

  LeaseTable* const leases_;
  BatchWriter* const writer_;
  AppliedRecord* const applied_;
  std::vector<LeaseEvent> events_;
};

}  // namespace raftkv::store
