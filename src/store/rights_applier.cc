#include "store/rights_applier.h"

#include <utility>
#include <vector>

#include "common/check.h"
#include "common/etcd_errors.h"
#include "common/mutation.h"
#include "store/quotas/growth.h"
#include "store/rights/authorize.h"

namespace raftkv::store {

StatusOr<const Rights*> RightsApplier::LimitedRightsOf(const Command& command) const {
  if (!state().enabled()) return nullptr;
  // The command was sent before authentication was turned on.
  if (!command.caller) return ErrUserEmpty();
  if (command.caller->is_member() || Mutated(Mutation::kRightsAtArrival)) return nullptr;
  const User* user = state().FindUser(command.caller->user);
  if (user == nullptr) return ErrPermissionDenied();
  const uint64_t credential = command.caller->credential;
  if (credential != 0 && credential != user->credential) return ErrInvalidAuthToken();
  return user->rights->is_root ? nullptr : user->rights.get();
}

Status RightsApplier::CheckLease(const Rights& rights, int64_t id) const {
  return id != 0 && leases_->HasKeyOutside(id, rights.writes) ? ErrPermissionDenied()
                                                              : Status::Ok();
}

Status RightsApplier::CheckRights(const Rights& rights,
                                  const etcdserverpb::PutRequest& request) const {
  RAFTKV_RETURN_IF_ERROR(Authorize(rights, request));
  return CheckLease(rights, request.lease());
}

Status RightsApplier::CheckRights(const Rights& rights,
                                  const etcdserverpb::DeleteRangeRequest& request) const {
  return Authorize(rights, request);
}

Status RightsApplier::CheckRights(const Rights& rights,
                                  const etcdserverpb::TxnRequest& request) const {
  Status status = Authorize(rights, request);
  ForEachPut(request, [&](const etcdserverpb::PutRequest& put) {
    if (status.ok()) status = CheckLease(rights, put.lease());
  });
  return status;
}

Status RightsApplier::CheckRights(const Rights& /*rights*/,
                                  const etcdserverpb::LeaseGrantRequest& /*request*/) const {
  return Status::Ok();
}

Status RightsApplier::CheckRights(const Rights& rights,
                                  const etcdserverpb::LeaseRevokeRequest& request) const {
  return CheckLease(rights, request.id());
}

Status RightsApplier::CheckRights(const Rights& /*rights*/,
                                  const google::protobuf::Message& /*request*/) const {
  return ErrPermissionDenied();
}

Status RightsApplier::Change(const rights::Change& change, rocksdb::ColumnFamilyHandle* kv,
                             rocksdb::WriteBatch* batch) {
  if (!changed_) changed_ = *before_;
  std::vector<AuthState::RecordChange> records;
  RAFTKV_RETURN_IF_ERROR(changed_->Apply(change, &records));
  for (const auto& [key, record] : records) {
    const rocksdb::Status status = record ? batch->Put(kv, key, *record) : batch->Delete(kv, key);
    RAFTKV_CHECK(status.ok(), "changing users and roles: " + status.ToString());
  }
  applied_->auth_revision = changed_->revision();
  return Status::Ok();
}

std::shared_ptr<const AuthState> RightsApplier::Changed() {
  return changed_ ? std::make_shared<const AuthState>(*std::move(changed_)) : nullptr;
}

}  // namespace raftkv::store
