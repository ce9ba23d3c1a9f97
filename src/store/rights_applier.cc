#include "store/rights_applier.h"

#include <utility>
#include <vector>

#include "common/check.h"
#include "common/etcd_errors.h"
#include "common/mutation.h"
#include "rules.pb.h"
#include "store/rights/authorize.h"

namespace raftkv::store {

template <typename Request>
Status RightsApplier::Check(const Command& command, const Request& request) const {
  if (!state().enabled()) return Status::Ok();
  // The command was sent before authentication was turned on.
  if (!command.caller) return ErrUserEmpty();
  if (command.caller->is_member() || Mutated(Mutation::kRightsAtArrival)) return Status::Ok();
  const User* user = state().FindUser(command.caller->user);
  if (user == nullptr) return ErrPermissionDenied();
  const uint64_t credential = command.caller->credential;
  if (credential != 0 && credential != user->credential) return ErrInvalidAuthToken();
  return user->rights->is_root ? Status::Ok() : CheckRights(*user->rights, request);
}

template Status RightsApplier::Check(const Command&, const etcdserverpb::PutRequest&) const;
template Status RightsApplier::Check(const Command&, const etcdserverpb::DeleteRangeRequest&) const;
template Status RightsApplier::Check(const Command&, const etcdserverpb::TxnRequest&) const;
template Status RightsApplier::Check(const Command&, const etcdserverpb::CompactionRequest&) const;
template Status RightsApplier::Check(const Command&, const etcdserverpb::AlarmRequest&) const;
template Status RightsApplier::Check(const Command&, const etcdserverpb::LeaseGrantRequest&) const;
template Status RightsApplier::Check(const Command&, const etcdserverpb::LeaseRevokeRequest&) const;
template Status RightsApplier::Check(const Command&, const rights::Change&) const;
template Status RightsApplier::Check(const Command&, const raftkvpb::RaiseCommand&) const;
template Status RightsApplier::Check(const Command&, const raftkvpb::CopyRequest&) const;
template Status RightsApplier::Check(const Command&, const raftkvpb::ProtectCopyRequest&) const;
template Status RightsApplier::Check(const Command&, const raftkvpb::RuleChange&) const;

Status RightsApplier::CheckLease(const Rights& rights, int64_t id) const {
  return leases_->HasKeyOutside(id, rights.writes) ? ErrPermissionDenied() : Status::Ok();
}

Status RightsApplier::CheckRights(const Rights& rights,
                                  const etcdserverpb::PutRequest& request) const {
  Status status = Authorize(rights, request);
  ForEachLease(request, [&](int64_t id) {
    if (status.ok()) status = CheckLease(rights, id);
  });
  return status;
}

Status RightsApplier::CheckRights(const Rights& rights,
                                  const etcdserverpb::DeleteRangeRequest& request) const {
  return Authorize(rights, request);
}

Status RightsApplier::CheckRights(const Rights& rights,
                                  const etcdserverpb::TxnRequest& request) const {
  Status status = Authorize(rights, request);
  ForEachLease(request, [&](int64_t id) {
    if (status.ok()) status = CheckLease(rights, id);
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
