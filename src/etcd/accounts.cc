#include "etcd/accounts.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/coding.h"
#include "common/utf8.h"
#include "etcd/buckets.h"
#include "store/rights/auth_state.h"

namespace raftkv::etcd {
namespace {

Status CheckAccountName(const Database& database, const BoltReader::Record& record,
                        const std::string& name) {
  if (record.key != name) return database.file().Damaged("a user or role has two names");
  if (IsUtf8(name) && !name.contains('\0') && name.size() <= store::kNameBytesMax) {
    return Status::Ok();
  }
  return {Code::kFailedPrecondition,
          database.file().name() + " has the user or role \"" + store::Printable(name) +
              "\", but a name must be UTF-8 without a zero byte, of at most " +
              std::to_string(store::kNameBytesMax) + " bytes; delete it in etcd first"};
}

Status ReadAuthSettings(const Database& database, Accounts* accounts) {
  return database.bolt().ForEach(kAuthBucket, [&](const BoltReader::Record& record) {
    std::string_view value = record.value;
    bool is_valid = false;
    if (record.key == kAuthEnabledKey) {
      accounts->is_enabled = value == "\1";
      is_valid = accounts->is_enabled || value == std::string(1, '\0');
    } else if (record.key == kAuthRevisionKey) {
      is_valid = ConsumeBigEndian64(&value, &accounts->revision) && accounts->revision < INT64_MAX;
    }
    // Damage here must not be taken for authentication that is off.
    return is_valid ? Status::Ok()
                    : database.file().Damaged("its settings of authentication are malformed");
  });
}

Status ReadRoles(const Database& database, Accounts* accounts) {
  return database.bolt().ForEach(kRolesBucket, [&](const BoltReader::Record& record) {
    pb::Role role;
    RAFTKV_RETURN_IF_ERROR(database.Parse(record, "a role", &role));
    RAFTKV_RETURN_IF_ERROR(CheckAccountName(database, record, role.name()));
    accounts->roles[role.name()] = RoleOf(role.permissions());
    return Status::Ok();
  });
}

Status ReadUsers(const Database& database, Accounts* accounts) {
  return database.bolt().ForEach(kUsersBucket, [&](const BoltReader::Record& record) {
    pb::User found;
    RAFTKV_RETURN_IF_ERROR(database.Parse(record, "a user", &found));
    RAFTKV_RETURN_IF_ERROR(CheckAccountName(database, record, found.name()));
    if (!IsUtf8(found.password_hash())) return database.file().Damaged("a password is malformed");
    rights::User& user = accounts->users[found.name()];
    if (!found.options().no_password()) user.set_password_hash(found.password_hash());
    for (const std::string& role : std::set(found.roles().begin(), found.roles().end())) {
      // Another copy of a damaged database may have the role.
      if (role == store::kRootRole || accounts->roles.contains(role) ||
          database.bolt().skips_damage())
        user.add_roles(role);
    }
    return Status::Ok();
  });
}

}  // namespace

rights::Role RoleOf(const google::protobuf::RepeatedPtrField<authpb::Permission>& permissions) {
  const std::string lowest(1, '\0');  // as an end: no end
  store::Permissions merged;
  for (const authpb::Permission& permission : permissions) {
    const std::string& end = permission.range_end();
    const std::string& key = permission.key().empty() ? lowest : permission.key();
    const bool has_keys = end.empty() ? !permission.key().empty() : end == lowest || end > key;
    if (!has_keys || !authpb::Permission::Type_IsValid(permission.permtype())) continue;
    const auto [granted, is_new] = merged.emplace(std::pair(key, end), permission.permtype());
    if (granted->second != permission.permtype()) granted->second = authpb::Permission::READWRITE;
  }
  rights::Role role;
  for (const auto& [range, type] : merged) {
    authpb::Permission* const permission = role.add_permissions();
    permission->set_permtype(type);
    permission->set_key(range.first);
    permission->set_range_end(range.second);
  }
  return role;
}

StatusOr<Accounts> ReadAccounts(const Database& database) {
  Accounts accounts;
  RAFTKV_RETURN_IF_ERROR(ReadAuthSettings(database, &accounts));
  RAFTKV_RETURN_IF_ERROR(ReadRoles(database, &accounts));
  RAFTKV_RETURN_IF_ERROR(ReadUsers(database, &accounts));
  const auto root = accounts.users.find(std::string(store::kRootUser));
  const bool has_root = root != accounts.users.end() &&
                        std::ranges::count(root->second.roles(), store::kRootRole) > 0;
  if (accounts.is_enabled && !has_root && !database.bolt().skips_damage()) {
    return database.file().Damaged("authentication is on, but no user root has the role root");
  }
  return accounts;
}

}  // namespace raftkv::etcd
