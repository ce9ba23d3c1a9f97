#include "etcd/log_replay.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/errors/reason.h"
#include "etcd/accounts.h"
#include "store/records/command.h"
#include "store/validate.h"

namespace raftkv::etcd {
namespace {

using store::CommandType;
using Header = pb::RequestHead::Header;

bool ChangesAlarms(const pb::Entry& entry) {
  pb::Request request;
  return entry.type() == pb::Entry::REQUEST && request.ParseFromString(entry.data()) &&
         request.alarm().action() != etcdserverpb::AlarmRequest::GET;
}

class TailReplay {
 public:
  TailReplay(store::KvStore* state, uint64_t auth_revision, bool may_have_alarms)
      : state_(state), auth_revision_(auth_revision), may_have_alarms_(may_have_alarms) {}

  Status Apply(const pb::Entry& entry) {
    index_ = entry.index();
    if (entry.type() != pb::Entry::REQUEST) return Status::Ok();
    pb::RequestHead head;
    if (!head.ParseFromString(entry.data())) return Unsure("can't be parsed");
    if (!head.has_header()) return Status::Ok();  // a new leader's, or of the v2 API
    pb::Request request;
    if (!request.ParseFromString(entry.data()) ||
        request.request_case() == pb::Request::REQUEST_NOT_SET) {
      return Unsure("is of an unknown kind");
    }
    const store::AppliedRecord before = state_->applied();
    RAFTKV_RETURN_IF_ERROR(ApplyRequest(head.header(), request));
    const store::AppliedRecord after = state_->applied();
    const bool has_written = after.revision != before.revision || after.leases != before.leases;
    if (may_have_alarms_ && has_written) return Unsure("is a write that an alarm may have refused");
    return Status::Ok();
  }

 private:
  Status ApplyRequest(const Header& header, const pb::Request& request) {
    switch (request.request_case()) {
      case pb::Request::kPut:
        return Write(header, CommandType::kPut, request.put(), request.put().lease() == 0);
      case pb::Request::kDeleteRange:
        return Write(header, CommandType::kDeleteRange, request.delete_range(), true);
      case pb::Request::kTxn:
        return Write(header, CommandType::kTxn, request.txn(), false);
      case pb::Request::kLeaseRevoke:
        return Write(header, CommandType::kLeaseRevoke, request.lease_revoke(), false);
      case pb::Request::kCompaction:
        return Run(CommandType::kCompact, request.compaction(), {}).status();
      case pb::Request::kLeaseGrant:
        return Grant(request.lease_grant());
      default:
        return CheckRightsStay(header, request);
    }
  }

  Status Grant(etcdserverpb::LeaseGrantRequest grant) {
    if (grant.ttl() > store::kLeaseTtlMaxS) return Status::Ok();
    grant.set_ttl(std::max(grant.ttl(), kEtcdTtlMinS));
    return Run(CommandType::kLeaseGrant, grant, {}).status();
  }

  // With `has_plain_rights`, all versions of etcd agree on who may make the request.
  Status Write(const Header& header, CommandType type, const google::protobuf::MessageLite& request,
               bool has_plain_rights) {
    if (!state_->auth()->enabled()) return Run(type, request, {}).status();
    const bool is_logged_in = !header.user().empty() && header.auth_revision() >= auth_revision_;
    const bool is_sure = !is_auth_revision_unsure_ || header.auth_revision() > auth_revision_;
    if (is_logged_in && is_sure) {
      RAFTKV_ASSIGN_OR_RETURN(const bool was_allowed, Run(type, request, {header.user()}));
      if (was_allowed) return Status::Ok();
    }
    if (has_plain_rights && (is_sure || !is_logged_in)) return Status::Ok();
    // It does not matter whether etcd allowed a request that changes no key.
    const int64_t before = state_->revision();
    RAFTKV_RETURN_IF_ERROR(Run(type, request, {}).status());
    if (state_->revision() == before) return Status::Ok();
    return Unsure("is a write that its user may not have been allowed to make");
  }

  // etcd 3.4 may have such a change in its database without saying so. Versions also differ in how
  // they count changes, and on that depends which of the later writes they refuse.
  Status CheckRightsStay(const Header& header, const pb::Request& request) {
    const std::optional<rights::Change> change = RightsChangeOf(request);
    if (!change) return Status::Ok();
    store::AuthState auth = *state_->auth();
    const store::User* const user = auth.FindUser(header.user());
    if (auth.enabled() && (user == nullptr || !user->rights->is_root)) return Status::Ok();
    std::vector<store::AuthState::RecordChange> records;
    const Status status = auth.Apply(*change, &records);
    // etcd accepts some names and permissions that raftkv refuses, or has imported in another form.
    const bool is_grant = request.has_role_grant_permission();
    const bool is_unusual =
        status.reason() == Reason::kRightsLimit ||
        (is_grant && status.reason() == Reason::kInvalidAuthMgmt) ||
        (request.has_role_revoke_permission() && request.role_revoke_permission().key().empty());
    if (!records.empty() || is_unusual) return Unsure("changes users or roles");
    is_auth_revision_unsure_ |= is_grant && status.ok();
    return Status::Ok();
  }

  // Returns whether the caller had the right to make the request, which may still have failed.
  StatusOr<bool> Run(CommandType type, const google::protobuf::MessageLite& request,
                     const store::Caller& caller) {
    const auto command = std::make_shared<std::string>(
        store::EncodeCommand(type, 0, {}, request.SerializeAsString(), caller));
    store::StampCommandRules(command.get(), store::kFeatureLevel);
    if (const Status valid = store::ValidateCommand(*command); !valid.ok()) {
      return Unsure("is a request that raftkv refuses (" + valid.message() + ")");
    }
    Entry entry;
    entry.index = state_->applied().position.index + 1;
    entry.term = state_->applied().position.term;
    entry.kind = EntryKind::kCommand;
    entry.payload = command;
    std::vector<store::ApplyResult> results;
    state_->Apply({&entry, 1}, {false}, &results);
    return results.front().status.reason() != Reason::kPermissionDenied;
  }

  Status Unsure(const std::string& why) const {
    return {Code::kFailedPrecondition,
            "entry " + std::to_string(index_) + " of etcd's log is not in its database yet, and " +
                why +
                ", so only etcd can apply it. Start etcd, disarm any alarm, write any key, stop it "
                "with SIGTERM, and try again"};
  }

  store::KvStore* const state_;
  const uint64_t auth_revision_;
  bool is_auth_revision_unsure_ = false;  // etcd's may be higher
  const bool may_have_alarms_;
  uint64_t index_ = 0;
};

}  // namespace

std::optional<rights::Change> RightsChangeOf(const pb::Request& request) {
  rights::Change change;
  if (request.has_auth_enable()) change.set_enable("key");
  if (request.has_auth_disable()) change.set_disable(true);
  if (request.has_user_add()) change.mutable_user_add()->set_name(request.user_add().name());
  if (request.has_user_delete()) *change.mutable_user_delete() = request.user_delete();
  if (request.has_user_change_password()) {
    change.mutable_user_change_password()->set_name(request.user_change_password().name());
  }
  if (request.has_user_grant_role()) *change.mutable_user_grant_role() = request.user_grant_role();
  if (request.has_user_revoke_role()) {
    *change.mutable_user_revoke_role() = request.user_revoke_role();
  }
  if (request.has_role_add()) *change.mutable_role_add() = request.role_add();
  if (request.has_role_delete()) *change.mutable_role_delete() = request.role_delete();
  if (request.has_role_grant_permission()) {
    *change.mutable_role_grant_permission() = request.role_grant_permission();
  }
  if (request.has_role_revoke_permission()) {
    *change.mutable_role_revoke_permission() = request.role_revoke_permission();
  }
  if (change.change_case() == rights::Change::CHANGE_NOT_SET) return std::nullopt;
  return change;
}

Status ReplayTail(const DataDirectory& directory, store::KvStore* state, Progress* progress) {
  RAFTKV_ASSIGN_OR_RETURN(const Accounts accounts, ReadAccounts(*directory.database));
  // etcd 3.4 may have disarmed an alarm in its database while the entries before are still to come.
  const bool may_have_alarms = directory.database->facts().has_alarms ||
                               std::ranges::any_of(directory.Tail(), ChangesAlarms);
  TailReplay replay(state, accounts.revision, may_have_alarms);
  progress->Begin("replaying the log", directory.Tail().size());
  for (const pb::Entry& entry : directory.Tail()) {
    RAFTKV_RETURN_IF_ERROR(replay.Apply(entry));
    RAFTKV_RETURN_IF_ERROR(progress->Add(1));
  }
  return Status::Ok();
}

}  // namespace raftkv::etcd
