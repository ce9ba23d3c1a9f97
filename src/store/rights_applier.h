// Applies changes of users and roles, and checks whether the user of a command may make it.
#pragma once

#include <memory>
#include <optional>

#include <rocksdb/write_batch.h>

#include "common/status.h"
#include "rights.pb.h"
#include "rpc.pb.h"
#include "store/records/applied_record.h"
#include "store/records/command.h"
#include "store/rights/auth_state.h"
#include "store/tables/lease_table.h"

namespace raftkv::store {

// The apply thread owns this object, which lives for one batch. The member that received a command
// has checked it too, but rights may have changed since. All replicas decide the same, because they
// use only what is in the log.
class RightsApplier {
 public:
  // Starts a batch. `before` is the state before the batch.
  RightsApplier(std::shared_ptr<const AuthState> before, const LeaseTable* leases,
                AppliedRecord* applied)
      : before_(std::move(before)), leases_(leases), applied_(applied) {}

  // Returns an error if the command must not be applied, else OK. `request` is the command's body.
  template <typename Request>
  Status Check(const Command& command, const Request& request) const {
    RAFTKV_ASSIGN_OR_RETURN(const Rights* const limited, LimitedRightsOf(command));
    return limited == nullptr ? Status::Ok() : CheckRights(*limited, request);
  }

  // Makes a change, and writes its records to `batch`.
  Status Change(const rights::Change& change, rocksdb::ColumnFamilyHandle* kv,
                rocksdb::WriteBatch* batch);

  // Returns the users and roles after the batch, or null if it has not changed them. Call it once,
  // at the end.
  std::shared_ptr<const AuthState> Changed();
  // Returns whether authentication is on at this point of the log.
  bool enabled() const { return state().enabled(); }

 private:
  const AuthState& state() const { return changed_ ? *changed_ : *before_; }

  // Returns the rights of the command's user, or null if the command may do everything.
  StatusOr<const Rights*> LimitedRightsOf(const Command& command) const;
  Status CheckRights(const Rights& rights, const etcdserverpb::PutRequest& request) const;
  Status CheckRights(const Rights& rights, const etcdserverpb::DeleteRangeRequest& request) const;
  Status CheckRights(const Rights& rights, const etcdserverpb::TxnRequest& request) const;
  Status CheckRights(const Rights& rights, const etcdserverpb::LeaseGrantRequest& request) const;
  Status CheckRights(const Rights& rights, const etcdserverpb::LeaseRevokeRequest& request) const;
  // Refuses all other requests, because they need the role root.
  Status CheckRights(const Rights& rights, const google::protobuf::Message& request) const;
  // Checks that the user may write all keys of the lease. A user needs this right to revoke the
  // lease or to attach a key to it. An `id` of 0 means no lease.
  Status CheckLease(const Rights& rights, int64_t id) const;

  const std::shared_ptr<const AuthState> before_;
  const LeaseTable* const leases_;
  AppliedRecord* const applied_;
  std::optional<AuthState> changed_;
};

}  // namespace raftkv::store
