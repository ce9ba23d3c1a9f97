// Holds the users and roles of a cluster, and what each user may do.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/status.h"
#include "rights.pb.h"
#include "store/rights/key_set.h"

namespace raftkv::store {

// Users with this role may do everything. It exists without having been added.
inline constexpr std::string_view kRootRole = "root";
// Authentication can be turned on only if this user exists and has the role root.
inline constexpr std::string_view kRootUser = "root";

// Holds what a user may do, combined from all its roles.
struct Rights {
  bool is_root = false;
  KeySet reads;
  KeySet writes;
};

// The longest name of a user or a role.
inline constexpr size_t kNameBytesMax = 1024;
// The most bytes that the permissions of one role, or the role names of one user, may take
// together. Each role and each user is one record, which must fit into a chunk of a snapshot.
inline constexpr size_t kGrantsBytesMax = 8 << 20;

using RoleNames = std::set<std::string, std::less<>>;

struct User {
  std::string password_hash;  // bcrypt; empty: no login with a password
  uint64_t credential = 0;    // the auth revision at which the password was set
  RoleNames roles;
  std::shared_ptr<const Rights> rights;
};

// Maps the key and range_end of each permission to its type.
using Permissions = std::map<std::pair<std::string, std::string>, authpb::Permission::Type>;

// The apply thread changes its own copy; all other threads share copies that never change. A copy
// is cheap, because it shares users and roles with the original.
class AuthState {
 public:
  using Users = std::map<std::string, std::shared_ptr<const User>, std::less<>>;
  using Roles = std::map<std::string, std::shared_ptr<const Permissions>, std::less<>>;

  // Names a record of the kv column family to write, or to remove (nullopt).
  using RecordChange = std::pair<std::string, std::optional<std::string>>;

  // Makes a change by etcd's rules, and lists the records to write. A refused change changes
  // nothing. Any input is safe.
  Status Apply(const rights::Change& change, std::vector<RecordChange>* records);

  // Loads a record that was read from disk. Call Finish after the last one.
  Status Load(std::string_view key, std::string_view record);
  Status Finish();

  bool enabled() const { return enabled_; }
  // Returns etcd's auth revision, which starts at 1 and grows by one with each change.
  uint64_t revision() const { return revision_; }
  // Returns the key that signs tokens. It changes whenever authentication is turned on.
  const std::string& token_key() const { return token_key_; }
  const Users& users() const { return users_; }
  const Roles& roles() const { return roles_; }
  // Returns the user with this name, or null if there is none.
  const User* FindUser(std::string_view name) const;
  // Returns about how much memory the state takes. It goes through all users and roles.
  size_t MemoryBytes() const;

 private:
  Status Carry(const rights::Change& change);
  Status Enable(const std::string& token_key);
  Status Disable();
  Status AddUser(const etcdserverpb::AuthUserAddRequest& request);
  Status DeleteUser(const std::string& name);
  Status ChangePassword(const std::string& name, const std::string& hash);
  Status GrantRole(const std::string& name, const std::string& role);
  Status RevokeRole(const std::string& name, const std::string& role);
  Status AddRole(const std::string& name);
  Status DeleteRole(const std::string& name);
  Status GrantPermission(const etcdserverpb::AuthRoleGrantPermissionRequest& request);
  Status RevokePermission(const etcdserverpb::AuthRoleRevokePermissionRequest& request);

  // Stores a user with the rights that its roles give it now.
  void Store(const std::string& name, User user);
  void Store(const std::string& name, Permissions permissions);
  // Returns the rights that the user's roles give it. Users with the same roles share one object,
  // since there may be many users and large roles.
  std::shared_ptr<const Rights> RightsOf(const User& user);
  Rights Join(const RoleNames& names);
  // Drops the stored rights that depend on this role.
  void ForgetRights(std::string_view role);
  // Updates the rights of the users that have this role.
  void Refresh(std::string_view role);
  // Notes that the record of this user or role must be written.
  void Touch(std::string key) { touched_.insert(std::move(key)); }
  std::optional<std::string> Record(const std::string& key) const;

  bool enabled_ = false;
  uint64_t revision_ = 1;
  std::string token_key_;
  Users users_;
  Roles roles_;
  std::map<RoleNames, std::shared_ptr<const Rights>> rights_;  // by roles, for RightsOf
  // By name. A copy for each combination of roles could take any amount of memory.
  std::map<std::string, std::shared_ptr<const Rights>> large_roles_;
  std::set<std::string> touched_;  // the keys of records that the current change concerns
};

}  // namespace raftkv::store
