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
#include "store/mvcc/delete_count.h"
#include "store/records/applied_record.h"
#include "store/records/lease.h"
#include "store/tables/lease_table.h"

namespace raftkv::store {

// The apply thread owns this object, which lives for one batch. The functions set the revision in
// the header of their response.
//
// A lease may have more keys than one command can delete (DeleteLimits). Then the command deletes
// the first keys and marks the lease as ending, and further revokes or expiries delete the rest.
class LeaseApplier {
 public:
  // Starts a batch. `applied` is kept up to date; its position must be that of the command's entry.
  // `limits` are constants of the state machine; only tests give others.
  LeaseApplier(LeaseTable* leases, BatchWriter* writer, AppliedRecord* applied,
               const DeleteLimits& limits = {})
      : leases_(leases), writer_(writer), applied_(applied), limits_(limits) {}

  Status Grant(const etcdserverpb::LeaseGrantRequest& request,
               etcdserverpb::LeaseGrantResponse* response);
  // Deletes the lease and, in one revision, its keys in byte order.
  Status Revoke(int64_t id, etcdserverpb::LeaseRevokeResponse* response);
  // Revokes each lease of the list, each in a revision of its own.
  void Expire(const LeaseExpiry& expiry);
  void Checkpoint(const LeaseCheckpoint& checkpoint);

  // Returns what happened to leases in this batch, in order.
  std::vector<LeaseEvent>& events() { return events_; }

 private:
  void End(Lease lease, DeleteLimits* room);
  void DeleteKeys(int64_t id, std::span<const std::string_view> keys);

  LeaseTable* const leases_;
  BatchWriter* const writer_;
  AppliedRecord* const applied_;
  const DeleteLimits limits_;
  std::vector<LeaseEvent> events_;
};

}  // namespace raftkv::store
