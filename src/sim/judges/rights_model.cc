#include "sim/judges/rights_model.h"

#include <algorithm>

#include "common/check.h"
#include "common/etcd_errors.h"

namespace raftkv::sim {

using authpb::Permission;
using store::CommandType;

uint64_t RightsModel::CredentialOf(const std::string& user) const {
  const auto it = state_.users.find(user);
  return it == state_.users.end() ? 0 : it->second.credential;
}

// --- Who may do what --------------------------------------------------------------------------

RightsModel::Pieces RightsModel::PiecesOf(const std::string& key, const std::string& end) const {
  const bool to_the_end = end == std::string(1, '\0');
  if (!to_the_end && end <= key) return {"=" + key};
  Pieces pieces;
  for (const std::string& known : known_) {
    if (known < key || (!to_the_end && known >= end)) continue;
    pieces.insert("=" + known);
    // Nothing lies between a key and the same with a zero byte.
    const bool has_room = std::ranges::find(known_, known + '\0') == known_.end();
    if (has_room) pieces.insert(">" + known);
  }
  return pieces;
}

void RightsModel::Collect(const etcdserverpb::PutRequest& request, Needs* needs) const {
  needs->writes.merge(PiecesOf(request.key(), ""));
  if (request.prev_kv()) needs->reads.merge(PiecesOf(request.key(), ""));
  if (request.lease() != 0) needs->leases.insert(request.lease());
}

void RightsModel::Collect(const etcdserverpb::DeleteRangeRequest& request, Needs* needs) const {
  needs->writes.merge(PiecesOf(request.key(), request.range_end()));
  if (request.prev_kv()) needs->reads.merge(PiecesOf(request.key(), request.range_end()));
}

void RightsModel::Collect(const etcdserverpb::TxnRequest& request, Needs* needs) const {
  for (const etcdserverpb::Compare& compare : request.compare()) {
    needs->reads.merge(PiecesOf(compare.key(), compare.range_end()));
  }
  std::vector<etcdserverpb::RequestOp> ops(request.success().begin(), request.success().end());
  ops.insert(ops.end(), request.failure().begin(), request.failure().end());
  for (const etcdserverpb::RequestOp& op : ops) {
    const etcdserverpb::RangeRequest& range = op.request_range();
    if (op.has_request_range()) needs->reads.merge(PiecesOf(range.key(), range.range_end()));
    if (op.has_request_put()) Collect(op.request_put(), needs);
    if (op.has_request_delete_range()) Collect(op.request_delete_range(), needs);
    if (op.has_request_txn()) Collect(op.request_txn(), needs);
  }
}

bool RightsModel::Has(const std::string& user, const Pieces& pieces, Permission::Type type) const {
  Pieces granted;
  for (const std::string& role : state_.users.at(user).roles) {
    if (role == "root") return true;
    for (const auto& [range, permitted] : state_.roles.at(role)) {
      if (permitted == type || permitted == Permission::READWRITE) {
        granted.merge(PiecesOf(range.first, range.second));
      }
    }
  }
  return std::ranges::includes(granted, pieces);
}

bool RightsModel::MayRead(const std::string& user, const std::string& key,
                          const std::string& end) const {
  return Has(user, PiecesOf(key, end), Permission::READ);
}

Status RightsModel::Judge(const store::Command& command, const LeaseKeys& lease_keys) const {
  const auto parse = [&command](auto message) {
    RAFTKV_CHECK(message.ParseFromString(std::string(command.body)), "a request can't be parsed");
    return message;
  };
  Needs needs;
  bool needs_root = false;
  switch (command.type) {
    case CommandType::kPut:
      Collect(parse(etcdserverpb::PutRequest()), &needs);
      break;
    case CommandType::kDeleteRange:
      Collect(parse(etcdserverpb::DeleteRangeRequest()), &needs);
      break;
    case CommandType::kTxn:
      Collect(parse(etcdserverpb::TxnRequest()), &needs);
      break;
    case CommandType::kLeaseRevoke:
      needs.leases.insert(parse(etcdserverpb::LeaseRevokeRequest()).id());
      break;
    case CommandType::kLeaseGrant:
      break;
    case CommandType::kCompact:
    case CommandType::kAlarm:
    case CommandType::kAuth:
    case CommandType::kRaiseRevision:
    case CommandType::kCopy:
    case CommandType::kProtectCopy:
    case CommandType::kRule:
      needs_root = true;
      break;
    case CommandType::kMemberAttributes:
    case CommandType::kSessionLimits:
    case CommandType::kLeaseExpire:
    case CommandType::kLeaseCheckpoint:
      return Status::Ok();  // only members send these
  }
  if (!state_.enabled) return Status::Ok();
  if (!command.caller) return ErrUserEmpty();
  const store::Caller& caller = *command.caller;
  if (caller.user.empty()) return Status::Ok();
  if (!state_.users.contains(caller.user)) return ErrPermissionDenied();
  if (caller.credential != 0 && caller.credential != CredentialOf(caller.user)) {
    return ErrInvalidAuthToken();
  }
  for (const int64_t lease : needs.leases) {
    for (const std::string& key : lease_keys(lease)) needs.writes.merge(PiecesOf(key, ""));
  }
  const bool is_root = state_.users.at(caller.user).roles.contains("root");
  const bool may = needs_root ? is_root
                              : Has(caller.user, needs.reads, Permission::READ) &&
                                    Has(caller.user, needs.writes, Permission::WRITE);
  return may ? Status::Ok() : ErrPermissionDenied();
}

// --- Changes ----------------------------------------------------------------------------------

Status RightsModel::Apply(const rights::Change& change) {
  const State before = state_;
  RAFTKV_RETURN_IF_ERROR(Carry(change));
  if (state_ != before && !change.has_enable()) ++revision_;
  return Status::Ok();
}

Status RightsModel::Carry(const rights::Change& change) {
  using rights::Change;
  auto& users = state_.users;
  auto& roles = state_.roles;
  const auto needs_user = [&](const std::string& name) {
    return users.contains(name) ? Status::Ok() : ErrUserNotFound();
  };
  const auto needs_role = [&](const std::string& name) {
    return roles.contains(name) ? Status::Ok() : ErrRoleNotFound();
  };
  switch (change.change_case()) {
    case Change::kEnable:
      if (state_.enabled) break;
      if (!users.contains("root")) return ErrRootUserNotExist();
      if (!users["root"].roles.contains("root")) return ErrRootRoleNotExist();
      state_.enabled = true;
      break;
    case Change::kDisable:
      state_.enabled = false;
      break;
    case Change::kUserAdd:
      if (users.contains(change.user_add().name())) return ErrUserExists();
      users[change.user_add().name()].credential = revision_ + 1;
      break;
    case Change::kUserDelete:
      if (state_.enabled && change.user_delete().name() == "root") return ErrInvalidAuthMgmt();
      if (users.erase(change.user_delete().name()) == 0) return ErrUserNotFound();
      break;
    case Change::kUserChangePassword:
      RAFTKV_RETURN_IF_ERROR(needs_user(change.user_change_password().name()));
      users[change.user_change_password().name()].credential = revision_ + 1;
      break;
    case Change::kUserGrantRole: {
      const auto& grant = change.user_grant_role();
      RAFTKV_RETURN_IF_ERROR(needs_user(grant.user()));
      if (grant.role() != "root") RAFTKV_RETURN_IF_ERROR(needs_role(grant.role()));
      users[grant.user()].roles.insert(grant.role());
      break;
    }
    case Change::kUserRevokeRole: {
      const auto& revoke = change.user_revoke_role();
      const bool is_roots = revoke.name() == "root" && revoke.role() == "root";
      if (state_.enabled && is_roots) return ErrInvalidAuthMgmt();
      RAFTKV_RETURN_IF_ERROR(needs_user(revoke.name()));
      if (users[revoke.name()].roles.erase(revoke.role()) == 0) return ErrRoleNotGranted();
      break;
    }
    case Change::kRoleAdd:
      if (!roles.try_emplace(change.role_add().name()).second) return ErrRoleExists();
      break;
    case Change::kRoleDelete:
      RAFTKV_RETURN_IF_ERROR(needs_role(change.role_delete().role()));
      roles.erase(change.role_delete().role());
      for (auto& [name, user] : users) user.roles.erase(change.role_delete().role());
      break;
    case Change::kRoleGrantPermission: {
      const auto& grant = change.role_grant_permission();
      const std::string& end = grant.perm().range_end();
      const bool is_backwards =
          !end.empty() && end != std::string(1, '\0') && end <= grant.perm().key();
      if (is_backwards) return ErrInvalidAuthMgmt();
      RAFTKV_RETURN_IF_ERROR(needs_role(grant.name()));
      roles[grant.name()][{grant.perm().key(), end}] = grant.perm().permtype();
      break;
    }
    case Change::kRoleRevokePermission: {
      const auto& revoke = change.role_revoke_permission();
      RAFTKV_RETURN_IF_ERROR(needs_role(revoke.role()));
      if (roles[revoke.role()].erase({revoke.key(), revoke.range_end()}) == 0) {
        return ErrPermissionNotGranted();
      }
      break;
    }
    case Change::CHANGE_NOT_SET:
      return InvalidArgument("raftkv: this change of users and roles says nothing");
  }
  return Status::Ok();
}

}  // namespace raftkv::sim
