#include "store/rights/auth_state.h"

#include "common/errors/reason.h"
#include "common/etcd_errors.h"
#include "store/records/auth.h"
#include "store/records/mvcc.h"

namespace raftkv::store {
namespace {

using authpb::Permission;

// An end that is not above its key stands for no keys, except the one that means "no end".
bool IsValid(const Permission& permission) {
  return !permission.key().empty() && Permission::Type_IsValid(permission.permtype()) &&
         (permission.range_end().empty() || permission.range_end() == std::string(1, '\0') ||
          permission.range_end() > permission.key());
}

// With a zero byte, programs in C would take one name for another.
Status CheckName(const std::string& name, const Status& if_empty) {
  if (name.empty()) return if_empty;
  if (name.size() > kNameBytesMax) {
    return Status(Code::kInvalidArgument,
                  "raftkv: a name may have at most " + std::to_string(kNameBytesMax) + " bytes",
                  Reason::kRightsLimit);
  }
  if (name.find('\0') == std::string::npos) return Status::Ok();
  return Status(Code::kInvalidArgument, "raftkv: a name can't contain a zero byte",
                Reason::kRightsLimit);
}

size_t BytesOf(const std::string& role) { return role.size(); }
size_t BytesOf(const Permissions::value_type& permission) {
  return permission.first.first.size() + permission.first.second.size();
}

template <typename Grants>
Status CheckSize(const Grants& grants) {
  constexpr size_t kBytesAroundEach = 16;
  size_t bytes = 0;
  for (const auto& grant : grants) bytes += kBytesAroundEach + BytesOf(grant);
  if (bytes <= kGrantsBytesMax) return Status::Ok();
  return Status(Code::kInvalidArgument,
                "raftkv: what is granted to one user or role may take at most " +
                    std::to_string(kGrantsBytesMax >> 20) + " MiB",
                Reason::kRightsLimit);
}

constexpr size_t kTreeNodeBytes = 128;  // of an entry of a map or a set

size_t MemoryOfRole(const Permissions& permissions) {
  size_t bytes = 0;
  for (const auto& [range, type] : permissions)
    bytes += kTreeNodeBytes + range.first.size() + range.second.size();
  return bytes;
}

void AddPermissions(const Permissions& permissions, Rights* rights) {
  for (const auto& [range, type] : permissions) {
    if (type != Permission::WRITE) rights->reads.Add(range.first, range.second);
    if (type != Permission::READ) rights->writes.Add(range.first, range.second);
  }
}

}  // namespace

const User* AuthState::FindUser(std::string_view name) const {
  const auto it = users_.find(name);
  return it == users_.end() ? nullptr : it->second.get();
}

// --- Changes ----------------------------------------------------------------------------------

Status AuthState::Apply(const rights::Change& change, std::vector<RecordChange>* records) {
  RAFTKV_RETURN_IF_ERROR(Carry(change));
  if (touched_.empty()) return Status::Ok();  // it was so before
  touched_.insert(AuthKey());
  for (const std::string& key : touched_) records->emplace_back(key, Record(key));
  touched_.clear();
  // More than there are users: some belong to nobody any more.
  if (rights_.size() > users_.size()) {
    rights_.clear();
    for (const auto& [name, user] : users_) rights_[user->roles] = user->rights;
  }
  return Status::Ok();
}

Status AuthState::Carry(const rights::Change& change) {
  using rights::Change;
  // With the revision that the change will have: a new password remembers it.
  ++revision_;
  Status status;
  switch (change.change_case()) {
    case Change::kEnable:
      status = Enable(change.enable());
      break;
    case Change::kDisable:
      status = Disable();
      break;
    case Change::kUserAdd:
      status = AddUser(change.user_add());
      break;
    case Change::kUserDelete:
      status = DeleteUser(change.user_delete().name());
      break;
    case Change::kUserChangePassword:
      status = ChangePassword(change.user_change_password().name(),
                              change.user_change_password().hashedpassword());
      break;
    case Change::kUserGrantRole:
      status = GrantRole(change.user_grant_role().user(), change.user_grant_role().role());
      break;
    case Change::kUserRevokeRole:
      status = RevokeRole(change.user_revoke_role().name(), change.user_revoke_role().role());
      break;
    case Change::kRoleAdd:
      status = AddRole(change.role_add().name());
      break;
    case Change::kRoleDelete:
      status = DeleteRole(change.role_delete().role());
      break;
    case Change::kRoleGrantPermission:
      status = GrantPermission(change.role_grant_permission());
      break;
    case Change::kRoleRevokePermission:
      status = RevokePermission(change.role_revoke_permission());
      break;
    case Change::CHANGE_NOT_SET:
      status = Status(Code::kInvalidArgument, "raftkv: this change of users and roles says nothing",
                      Reason::kRightsLimit);
      break;
  }
  // As in etcd, turning authentication on is no new revision.
  const bool counts = change.change_case() != Change::kEnable;
  if (!status.ok() || touched_.empty() || !counts) --revision_;
  return status;
}

Status AuthState::Enable(const std::string& token_key) {
  if (enabled_) return Status::Ok();
  const User* root = FindUser(kRootUser);
  if (root == nullptr) return ErrRootUserNotExist();
  if (!root->roles.contains(kRootRole)) return ErrRootRoleNotExist();
  if (token_key.empty())
    return Status(Code::kInvalidArgument, "raftkv: the key that signs tokens is missing",
                  Reason::kRightsLimit);
  enabled_ = true;
  token_key_ = token_key;
  Touch(AuthKey());
  return Status::Ok();
}

Status AuthState::Disable() {
  if (!enabled_) return Status::Ok();
  enabled_ = false;
  token_key_.clear();
  Touch(AuthKey());
  return Status::Ok();
}

Status AuthState::AddUser(const etcdserverpb::AuthUserAddRequest& request) {
  RAFTKV_RETURN_IF_ERROR(CheckName(request.name(), ErrUserEmpty()));
  if (users_.contains(request.name())) return ErrUserExists();
  User user;
  user.password_hash = request.hashedpassword();
  user.credential = revision_;
  Store(request.name(), std::move(user));
  return Status::Ok();
}

Status AuthState::DeleteUser(const std::string& name) {
  if (enabled_ && name == kRootUser) return ErrInvalidAuthMgmt();
  if (users_.erase(name) == 0) return ErrUserNotFound();
  Touch(UserKey(name));
  return Status::Ok();
}

Status AuthState::ChangePassword(const std::string& name, const std::string& hash) {
  const User* before = FindUser(name);
  if (before == nullptr) return ErrUserNotFound();
  User user = *before;
  user.password_hash = hash;
  user.credential = revision_;
  Store(name, std::move(user));
  return Status::Ok();
}

Status AuthState::GrantRole(const std::string& name, const std::string& role) {
  const User* before = FindUser(name);
  if (before == nullptr) return ErrUserNotFound();
  if (role != kRootRole && !roles_.contains(role)) return ErrRoleNotFound();
  if (before->roles.contains(role)) return Status::Ok();
  User user = *before;
  user.roles.insert(role);
  RAFTKV_RETURN_IF_ERROR(CheckSize(user.roles));
  Store(name, std::move(user));
  return Status::Ok();
}

Status AuthState::RevokeRole(const std::string& name, const std::string& role) {
  if (enabled_ && name == kRootUser && role == kRootRole) return ErrInvalidAuthMgmt();
  const User* before = FindUser(name);
  if (before == nullptr) return ErrUserNotFound();
  User user = *before;
  if (user.roles.erase(role) == 0) return ErrRoleNotGranted();
  Store(name, std::move(user));
  return Status::Ok();
}

Status AuthState::AddRole(const std::string& name) {
  RAFTKV_RETURN_IF_ERROR(CheckName(name, ErrRoleEmpty()));
  if (roles_.contains(name)) return ErrRoleExists();
  Store(name, Permissions());
  return Status::Ok();
}

Status AuthState::DeleteRole(const std::string& name) {
  if (enabled_ && name == kRootRole) return ErrInvalidAuthMgmt();
  if (roles_.erase(name) == 0) return ErrRoleNotFound();
  Touch(RoleKey(name));
  ForgetRights(name);
  std::vector<std::string> holders;
  for (const auto& [user_name, user] : users_) {
    if (user->roles.contains(name)) holders.push_back(user_name);
  }
  for (const std::string& holder : holders) {
    User user = *FindUser(holder);
    user.roles.erase(name);
    Store(holder, std::move(user));
  }
  return Status::Ok();
}

Status AuthState::GrantPermission(const etcdserverpb::AuthRoleGrantPermissionRequest& request) {
  if (!request.has_perm()) return ErrPermissionNotGiven();
  if (!IsValid(request.perm())) return ErrInvalidAuthMgmt();
  const auto role = roles_.find(request.name());
  if (role == roles_.end()) return ErrRoleNotFound();
  const auto key = std::pair(request.perm().key(), request.perm().range_end());
  const auto granted = role->second->find(key);
  if (granted != role->second->end() && granted->second == request.perm().permtype()) {
    return Status::Ok();
  }
  Permissions permissions = *role->second;
  permissions[key] = request.perm().permtype();
  RAFTKV_RETURN_IF_ERROR(CheckSize(permissions));
  Store(request.name(), std::move(permissions));
  return Status::Ok();
}

Status AuthState::RevokePermission(const etcdserverpb::AuthRoleRevokePermissionRequest& request) {
  const auto role = roles_.find(request.role());
  if (role == roles_.end()) return ErrRoleNotFound();
  Permissions permissions = *role->second;
  if (permissions.erase({request.key(), request.range_end()}) == 0) {
    return ErrPermissionNotGranted();
  }
  Store(request.role(), std::move(permissions));
  return Status::Ok();
}

// --- What follows from it ---------------------------------------------------------------------

Rights AuthState::Join(const RoleNames& names) {
  constexpr size_t kCopiedBytesMax = 1 << 10;
  Rights rights;
  for (const std::string& name : names) {
    if (name == kRootRole) rights.is_root = true;
    const auto role = roles_.find(name);
    if (role == roles_.end()) continue;
    auto large = large_roles_.find(name);
    if (large == large_roles_.end()) {
      if (MemoryOfRole(*role->second) <= kCopiedBytesMax) {
        AddPermissions(*role->second, &rights);
        continue;
      }
      auto of_role = std::make_shared<Rights>();
      AddPermissions(*role->second, of_role.get());
      large = large_roles_.emplace(name, std::move(of_role)).first;
    }
    rights.reads.Share({large->second, &large->second->reads});
    rights.writes.Share({large->second, &large->second->writes});
  }
  return rights;
}

std::shared_ptr<const Rights> AuthState::RightsOf(const User& user) {
  std::shared_ptr<const Rights>& rights = rights_[user.roles];
  if (rights == nullptr) rights = std::make_shared<const Rights>(Join(user.roles));
  return rights;
}

void AuthState::ForgetRights(std::string_view role) {
  large_roles_.erase(std::string(role));
  std::erase_if(rights_, [role](const auto& entry) { return entry.first.contains(role); });
}

void AuthState::Store(const std::string& name, User user) {
  user.rights = RightsOf(user);
  users_[name] = std::make_shared<const User>(std::move(user));
  Touch(UserKey(name));
}

void AuthState::Store(const std::string& name, Permissions permissions) {
  roles_[name] = std::make_shared<const Permissions>(std::move(permissions));
  Touch(RoleKey(name));
  Refresh(name);
}

void AuthState::Refresh(std::string_view role) {
  ForgetRights(role);
  for (auto& [name, user] : users_) {
    if (!user->roles.contains(role)) continue;
    User changed = *user;
    changed.rights = RightsOf(changed);
    user = std::make_shared<const User>(std::move(changed));
  }
}

size_t AuthState::MemoryBytes() const {
  size_t bytes = 0;
  const auto add_names = [&](const RoleNames& names) {
    for (const std::string& name : names) bytes += kTreeNodeBytes + name.size();
  };
  // A change copies the maps of users and roles, so their names count twice.
  for (const auto& [name, user] : users_) {
    bytes += 3 * kTreeNodeBytes + 2 * name.size();
    add_names(user->roles);
  }
  for (const auto& [name, permissions] : roles_)
    bytes += 2 * kTreeNodeBytes + 2 * name.size() + MemoryOfRole(*permissions);
  for (const auto& [name, rights] : large_roles_)
    bytes += rights->reads.MemoryBytes() + rights->writes.MemoryBytes();
  for (const auto& [names, rights] : rights_) {
    bytes += 2 * kTreeNodeBytes + rights->reads.MemoryBytes() + rights->writes.MemoryBytes();
    add_names(names);
  }
  return bytes;
}

// --- Records ----------------------------------------------------------------------------------

std::optional<std::string> AuthState::Record(const std::string& key) const {
  if (key == AuthKey()) {
    rights::Head head;
    head.set_enabled(enabled_);
    head.set_revision(revision_);
    head.set_token_key(token_key_);
    return EncodeAuthRecord(key, head);
  }
  std::string_view name;
  if (DecodeUserKey(key, &name).ok()) {
    const User* user = FindUser(name);
    if (user == nullptr) return std::nullopt;
    rights::User record;
    record.set_password_hash(user->password_hash);
    record.set_credential(user->credential);
    for (const std::string& role : user->roles) record.add_roles(role);
    return EncodeAuthRecord(key, record);
  }
  const auto role = DecodeRoleKey(key, &name).ok() ? roles_.find(name) : roles_.end();
  if (role == roles_.end()) return std::nullopt;
  rights::Role record;
  for (const auto& [range, type] : *role->second) {
    Permission* permission = record.add_permissions();
    permission->set_permtype(type);
    permission->set_key(range.first);
    permission->set_range_end(range.second);
  }
  return EncodeAuthRecord(key, record);
}

Status AuthState::Load(std::string_view key, std::string_view bytes) {
  std::string_view name;
  if (key == AuthKey()) {
    rights::Head head;
    RAFTKV_RETURN_IF_ERROR(DecodeAuthRecord(key, bytes, &head));
    enabled_ = head.enabled();
    revision_ = head.revision();
    token_key_ = head.token_key();
  } else if (DecodeUserKey(key, &name).ok()) {
    rights::User record;
    RAFTKV_RETURN_IF_ERROR(DecodeAuthRecord(key, bytes, &record));
    User user;
    user.password_hash = record.password_hash();
    user.credential = record.credential();
    user.roles.insert(record.roles().begin(), record.roles().end());
    users_[std::string(name)] = std::make_shared<const User>(std::move(user));
  } else {
    rights::Role record;
    RAFTKV_RETURN_IF_ERROR(DecodeRoleKey(key, &name));
    RAFTKV_RETURN_IF_ERROR(DecodeAuthRecord(key, bytes, &record));
    Permissions permissions;
    for (const Permission& permission : record.permissions()) {
      permissions[{permission.key(), permission.range_end()}] = permission.permtype();
    }
    roles_[std::string(name)] = std::make_shared<const Permissions>(std::move(permissions));
  }
  return Status::Ok();
}

// The rights of a user need all roles.
Status AuthState::Finish() {
  for (auto& [name, user] : users_) {
    User complete = *user;
    complete.rights = RightsOf(complete);
    user = std::make_shared<const User>(std::move(complete));
  }
  const User* root = FindUser(kRootUser);
  if (enabled_ && (token_key_.empty() || root == nullptr || !root->roles.contains(kRootRole))) {
    return {Code::kCorruption,
            "kv: authentication is on, but " +
                std::string(token_key_.empty() ? "the key that signs tokens" : "the user root") +
                " is missing"};
  }
  return Status::Ok();
}

}  // namespace raftkv::store
