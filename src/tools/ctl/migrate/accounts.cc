#include "tools/ctl/migrate/accounts.h"

#include <fstream>

#include "common/errors/reason.h"
#include "common/formats/base64.h"
#include "common/formats/saved_text.h"
#include "store/rights/auth_state.h"
#include "tools/support/text.h"

namespace raftkv::tools::ctl {
namespace {

using AuthStub = etcdserverpb::Auth::Stub;

struct AccountNames {
  google::protobuf::RepeatedPtrField<std::string> roles;
  google::protobuf::RepeatedPtrField<std::string> users;
};

StatusOr<AccountNames> ListAccounts(Side* side) {
  RAFTKV_ASSIGN_OR_RETURN(const auto roles,
                          side->Call(&AuthStub::RoleList, etcdserverpb::AuthRoleListRequest()));
  RAFTKV_ASSIGN_OR_RETURN(const auto users,
                          side->Call(&AuthStub::UserList, etcdserverpb::AuthUserListRequest()));
  return AccountNames{roles.roles(), users.users()};
}

Status UnlessItExists(const Status& status) {
  return status.code() == Code::kAlreadyExists ? Status::Ok() : status;
}

// A delete that was retried fails with "not found" if its first try was applied.
Status UnlessItIsGone(const Status& status) {
  const bool is_gone =
      status.reason() == Reason::kUserNotFound || status.reason() == Reason::kRoleNotFound;
  return is_gone ? Status::Ok() : status;
}

Status CopyRole(const std::string& name, const rights::Role& role, Side* target) {
  etcdserverpb::AuthRoleAddRequest add;
  add.set_name(name);
  RAFTKV_RETURN_IF_ERROR(UnlessItExists(target->Call(&AuthStub::RoleAdd, add).status()));
  if (name == "root") return Status::Ok();  // it may do everything
  for (const authpb::Permission& permission : role.permissions()) {
    etcdserverpb::AuthRoleGrantPermissionRequest grant;
    grant.set_name(name);
    *grant.mutable_perm() = permission;
    RAFTKV_RETURN_IF_ERROR(target->Call(&AuthStub::RoleGrantPermission, grant).status());
  }
  return Status::Ok();
}

Status CopyUser(const std::string& name, const rights::User& user, bool has_hashes,
                const Passwords& passwords, Side* target, std::ostream* out) {
  etcdserverpb::AuthUserAddRequest add;
  add.set_name(name);
  const bool is_random = !passwords.contains(name) && !has_hashes;
  if (passwords.contains(name)) {
    add.set_password(passwords.at(name));
  } else if (is_random) {
    // A user who is added without a password can never be given one.
    add.set_password(NewClientId());
  } else if (user.password_hash().empty()) {
    add.mutable_options()->set_no_password(true);
  } else {
    add.set_hashedpassword(ToBase64(user.password_hash()));
  }
  const Status added = target->Call(&AuthStub::UserAdd, add).status();
  RAFTKV_RETURN_IF_ERROR(UnlessItExists(added));
  if (added.ok() && is_random) {
    *out << "user " << QuoteText(name)
         << " has a random password now; set one with 'raftkvctl user passwd'\n";
  }

  for (const std::string& role : user.roles()) {
    etcdserverpb::AuthUserGrantRoleRequest grant;
    grant.set_user(name);
    grant.set_role(role);
    RAFTKV_RETURN_IF_ERROR(target->Call(&AuthStub::UserGrantRole, grant).status());
  }
  return Status::Ok();
}

// Makes the changes of CopyAccounts in memory, by raftkv's rules.
Status RehearseAccounts(const etcd::Accounts& accounts) {
  store::AuthState state;
  const auto rehearse = [&state](const std::string& name, const rights::Change& change) -> Status {
    std::vector<store::AuthState::RecordChange> unused;
    const Status status = state.Apply(change, &unused);
    if (status.ok()) return status;
    return InvalidArgument("the user or role " + QuoteText(name) +
                           " can't be copied: " + status.message());
  };
  rights::Change change;
  for (const auto& [name, role] : accounts.roles) {
    change.mutable_role_add()->set_name(name);
    RAFTKV_RETURN_IF_ERROR(rehearse(name, change));
    for (const authpb::Permission& permission : role.permissions()) {
      change.mutable_role_grant_permission()->set_name(name);
      *change.mutable_role_grant_permission()->mutable_perm() = permission;
      RAFTKV_RETURN_IF_ERROR(rehearse(name, change));
    }
  }
  for (const auto& [name, user] : accounts.users) {
    change.mutable_user_add()->set_name(name);
    RAFTKV_RETURN_IF_ERROR(rehearse(name, change));
  }
  return Status::Ok();
}

}  // namespace

StatusOr<Passwords> ReadPasswords(const std::string& path) {
  std::ifstream file(path);
  Passwords passwords;
  std::string line;
  LineReader lines(&file);
  for (int number = 1; lines.Next(&line); ++number) {
    if (line.empty()) continue;
    const size_t colon = line.find(':');
    if (colon == 0 || colon >= line.size() - 1) {
      return InvalidArgument(path + ", line " + std::to_string(number) + ": write NAME:PASSWORD");
    }
    passwords[line.substr(0, colon)] = line.substr(colon + 1);
  }
  if (!file.eof()) return InvalidArgument("can't read " + path);
  return passwords;
}

StatusOr<etcd::Accounts> AskForAccounts(Side* side) {
  RAFTKV_ASSIGN_OR_RETURN(const AccountNames names, ListAccounts(side));
  etcd::Accounts accounts;
  for (const std::string& name : names.roles) {
    etcdserverpb::AuthRoleGetRequest get;
    get.set_role(name);
    RAFTKV_ASSIGN_OR_RETURN(const auto role, side->Call(&AuthStub::RoleGet, get));
    accounts.roles[name] = etcd::RoleOf(role.perm());
  }
  for (const std::string& name : names.users) {
    etcdserverpb::AuthUserGetRequest get;
    get.set_name(name);
    RAFTKV_ASSIGN_OR_RETURN(const auto user, side->Call(&AuthStub::UserGet, get));
    *accounts.users[name].mutable_roles() = user.roles();
  }
  return accounts;
}

Status CheckAccountsCanBeCopied(const etcd::Accounts& accounts, const Passwords& passwords) {
  constexpr size_t kBcryptBytesMax = 72;
  for (const auto& [name, password] : passwords) {
    if (password.size() <= kBcryptBytesMax && password.find('\0') == std::string::npos) continue;
    return InvalidArgument("--passwords: the password of " + QuoteText(name) +
                           " has more than 72 bytes, or a zero byte; choose another");
  }
  return RehearseAccounts(accounts);
}

Status CheckHasOnlyRoot(Side* target) {
  RAFTKV_ASSIGN_OR_RETURN(const AccountNames there, ListAccounts(target));
  for (const auto* names : {&there.roles, &there.users}) {
    for (const std::string& name : *names) {
      if (name == "root") continue;
      return {Code::kFailedPrecondition, "the target has the user or role " + QuoteText(name) +
                                             "; delete all except root, or use a new cluster"};
    }
  }
  return Status::Ok();
}

Status DeleteAccounts(const etcd::Accounts& accounts, Side* target) {
  for (const auto& [name, user] : accounts.users) {
    if (name == "root") continue;
    etcdserverpb::AuthUserDeleteRequest request;
    request.set_name(name);
    RAFTKV_RETURN_IF_ERROR(UnlessItIsGone(target->Call(&AuthStub::UserDelete, request).status()));
  }
  for (const auto& [name, role] : accounts.roles) {
    if (name == "root") continue;
    etcdserverpb::AuthRoleDeleteRequest request;
    request.set_role(name);
    RAFTKV_RETURN_IF_ERROR(UnlessItIsGone(target->Call(&AuthStub::RoleDelete, request).status()));
  }
  return Status::Ok();
}

Status CopyRootPassword(const etcd::Accounts& accounts, Side* target) {
  const auto root = accounts.users.find("root");
  if (root == accounts.users.end() || root->second.password_hash().empty()) return Status::Ok();
  etcdserverpb::AuthUserChangePasswordRequest request;
  request.set_name("root");
  request.set_hashedpassword(ToBase64(root->second.password_hash()));
  return target->Call(&AuthStub::UserChangePassword, request).status();
}

Status CopyAccounts(const etcd::Accounts& accounts, bool has_hashes, const Passwords& passwords,
                    Side* target, std::ostream* out) {
  for (const auto& [name, role] : accounts.roles) {
    RAFTKV_RETURN_IF_ERROR(CopyRole(name, role, target));
  }
  for (const auto& [name, user] : accounts.users) {
    RAFTKV_RETURN_IF_ERROR(CopyUser(name, user, has_hashes, passwords, target, out));
  }
  *out << "copied " << accounts.users.size() << " users and " << accounts.roles.size()
       << " roles\n";
  return Status::Ok();
}

}  // namespace raftkv::tools::ctl
