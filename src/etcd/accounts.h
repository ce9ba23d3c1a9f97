// Reads the users and roles of etcd's database, in the form in which raftkv stores them.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "common/status.h"
#include "etcd/database.h"
#include "rights.pb.h"

namespace raftkv::etcd {

struct Accounts {
  bool is_enabled = false;
  uint64_t revision = 1;                      // etcd's auth revision
  std::map<std::string, rights::User> users;  // without `credential`
  std::map<std::string, rights::Role> roles;
};

StatusOr<Accounts> ReadAccounts(const Database& database);

// Returns a role that grants the same as `permissions` do in etcd, which accepts some that raftkv
// refuses: an empty key, a range without keys, the same range twice.
rights::Role RoleOf(const google::protobuf::RepeatedPtrField<authpb::Permission>& permissions);

}  // namespace raftkv::etcd
