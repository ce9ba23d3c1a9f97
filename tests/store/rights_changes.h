// Changes of users and roles, for tests.
#pragma once

#include <string>

#include "rights.pb.h"

namespace raftkv::store {

inline rights::Change Enable(const std::string& token_key = "a key") {
  rights::Change change;
  change.set_enable(token_key);
  return change;
}

inline rights::Change Disable() {
  rights::Change change;
  change.set_disable(true);
  return change;
}

inline rights::Change AddUser(const std::string& name, const std::string& hash = "") {
  rights::Change change;
  change.mutable_user_add()->set_name(name);
  change.mutable_user_add()->set_hashedpassword(hash);
  return change;
}

inline rights::Change DeleteUser(const std::string& name) {
  rights::Change change;
  change.mutable_user_delete()->set_name(name);
  return change;
}

inline rights::Change ChangePassword(const std::string& name, const std::string& hash) {
  rights::Change change;
  change.mutable_user_change_password()->set_name(name);
  change.mutable_user_change_password()->set_hashedpassword(hash);
  return change;
}

inline rights::Change GrantRole(const std::string& user, const std::string& role) {
  rights::Change change;
  change.mutable_user_grant_role()->set_user(user);
  change.mutable_user_grant_role()->set_role(role);
  return change;
}

inline rights::Change RevokeRole(const std::string& user, const std::string& role) {
  rights::Change change;
  change.mutable_user_revoke_role()->set_name(user);
  change.mutable_user_revoke_role()->set_role(role);
  return change;
}

inline rights::Change AddRole(const std::string& name) {
  rights::Change change;
  change.mutable_role_add()->set_name(name);
  return change;
}

inline rights::Change DeleteRole(const std::string& name) {
  rights::Change change;
  change.mutable_role_delete()->set_role(name);
  return change;
}

inline rights::Change Grant(const std::string& role, authpb::Permission::Type type,
                            const std::string& key, const std::string& range_end) {
  rights::Change change;
  change.mutable_role_grant_permission()->set_name(role);
  authpb::Permission* permission = change.mutable_role_grant_permission()->mutable_perm();
  permission->set_permtype(type);
  permission->set_key(key);
  permission->set_range_end(range_end);
  return change;
}

inline rights::Change Revoke(const std::string& role, const std::string& key,
                             const std::string& range_end) {
  rights::Change change;
  change.mutable_role_revoke_permission()->set_role(role);
  change.mutable_role_revoke_permission()->set_key(key);
  change.mutable_role_revoke_permission()->set_range_end(range_end);
  return change;
}

}  // namespace raftkv::store
