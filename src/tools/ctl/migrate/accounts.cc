#include "tools/ctl/migrate/accounts.h"

#include <algorithm>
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

Status GrantRoles(const std::string& name, const rights::User& user, Side* target) {
  for (const std::string& role : user.roles()) {
    etcdserverpb::AuthUserGrantRoleRequest grant;
    grant.set_user(name);
    grant.set_role(role);
    RAFTKV_RETURN_IF_ERROR(target->Call(&AuthStub::UserGrantRole, grant).status());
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

  return GrantRoles(name, user, target);
}

// Returns those of `present` that must be deleted: they are not wanted, or can't be changed in place.
etcd::Accounts ObsoleteAccounts(const etcd::Accounts& wanted, etcd::Accounts present) {
  std::erase_if(present.roles, [&](const auto& role) {
    const auto other = wanted.roles.find(role.first);
    return other != wanted.roles.end() &&
           other->second.SerializeAsString() == role.second.SerializeAsString();
  });
  std::erase_if(present.users, [&](const auto& user) {
    const auto other = wanted.users.find(user.first);
    return other != wanted.users.end() &&
           other->second.password_hash().empty() == user.second.password_hash().empty();
  });
  present.users.erase("root");
  return present;
}

// `present` is null if the side lacks the user, who then gets a random password.
Status MirrorUser(const std::string& name, const rights::User& wanted, const rights::User* present,
                  Side* side) {
  if (present == nullptr) {
    etcdserverpb::AuthUserAddRequest add;
    add.set_name(name);
    add.mutable_options()->set_no_password(wanted.password_hash().empty());
    if (!wanted.password_hash().empty()) add.set_password(NewClientId());
    RAFTKV_RETURN_IF_ERROR(UnlessItExists(side->Call(&AuthStub::UserAdd, add).status()));
    return GrantRoles(name, wanted, side);
  }
  for (const std::string& role : present->roles()) {
    if (std::count(wanted.roles().begin(), wanted.roles().end(), role) > 0) continue;
    etcdserverpb::AuthUserRevokeRoleRequest revoke;
    revoke.set_name(name);
    revoke.set_role(role);
    const Status status = side->Call(&AuthStub::UserRevokeRole, revoke).status();
    if (status.reason() != Reason::kRoleNotGranted) RAFTKV_RETURN_IF_ERROR(status);
  }
  return GrantRoles(name, wanted, side);
}

// Returns false if the user got a random password instead.
StatusOr<bool> MirrorPassword(const std::string& name, const std::string& hash,
                              const Passwords& passwords, Side* side) {
  // An older etcd would ignore the hash, and set an empty password.
  RAFTKV_ASSIGN_OR_RETURN(const bool takes_hash, side->IsAtLeast("3.5"));
  etcdserverpb::AuthUserChangePasswordRequest request;
  request.set_name(name);
  if (takes_hash) {
    request.set_hashedpassword(ToBase64(hash));
  } else {
    request.set_password(passwords.contains(name) ? passwords.at(name) : NewClientId());
  }
  RAFTKV_RETURN_IF_ERROR(side->Call(&AuthStub::UserChangePassword, request).status());
  return takes_hash || passwords.contains(name);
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
    const auto role = side->Call(&AuthStub::RoleGet, get);
    RAFTKV_RETURN_IF_ERROR(UnlessItIsGone(role.status()));  // it may be deleted since it was listed
    if (role.ok()) accounts.roles[name] = etcd::RoleOf(role->perm());
  }
  for (const std::string& name : names.users) {
    etcdserverpb::AuthUserGetRequest get;
    get.set_name(name);
    const auto user = side->Call(&AuthStub::UserGet, get);
    RAFTKV_RETURN_IF_ERROR(UnlessItIsGone(user.status()));
    if (user.ok()) *accounts.users[name].mutable_roles() = user->roles();
  }
  return accounts;
}

// etcd 3.4 has no call for this, but a failed login tells.
StatusOr<bool> NeedsLogin(Side* side) {
  const Status refusal =
      side->Call(&AuthStub::Authenticate, etcdserverpb::AuthenticateRequest()).status();
  if (refusal.reason() == Reason::kAuthNotEnabled) return false;
  if (refusal.ok() || refusal.reason() == Reason::kAuthFailed) return true;
  return refusal;
}

Status CheckNeedsLoginToo(Side* side) {
  RAFTKV_ASSIGN_OR_RETURN(const bool needs_login, NeedsLogin(side));
  if (needs_login) return Status::Ok();
  const bool is_target = side->name() == "target";
  return InvalidArgument(std::string(is_target ? "the source" : "the target") +
                         " needs a login, but the " + side->name() +
                         " would show the data without one; there, run 'raftkvctl user add root' "
                         "and 'raftkvctl auth enable', then use " +
                         (is_target ? "--to-user" : "--from-user"));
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
  *out << "copied " << accounts.users.size() << " users and " << accounts.roles.size() << " roles"
       << std::endl;
  return Status::Ok();
}

StatusOr<std::string> MirrorAccounts(const etcd::Accounts& wanted, const etcd::Accounts& present,
                                     const Passwords& passwords, const std::string& own_user,
                                     Side* side) {
  const etcd::Accounts obsolete = ObsoleteAccounts(wanted, present);
  RAFTKV_RETURN_IF_ERROR(DeleteAccounts(obsolete, side));
  for (const auto& [name, role] : wanted.roles) {
    if (present.roles.contains(name) && !obsolete.roles.contains(name)) continue;
    RAFTKV_RETURN_IF_ERROR(CopyRole(name, role, side));
  }
  std::string warnings;
  for (const auto& [name, user] : wanted.users) {
    const bool exists = present.users.contains(name) && !obsolete.users.contains(name);
    const rights::User* const before = exists ? &present.users.at(name) : nullptr;
    RAFTKV_RETURN_IF_ERROR(MirrorUser(name, user, before, side));
    if (user.password_hash() == (exists ? before->password_hash() : "")) continue;
    if (exists && (name == "root" || name == own_user)) {
      warnings +=
          "user " + QuoteText(name) + " keeps its own password at the " + side->name() + "\n";
      continue;
    }
    RAFTKV_ASSIGN_OR_RETURN(const bool is_copied,
                            MirrorPassword(name, user.password_hash(), passwords, side));
    if (is_copied) continue;
    warnings +=
        "warning: user " + QuoteText(name) + " has a random password at the " + side->name() +
        ", because etcd 3.4 takes no hashes; list it in --passwords, or set it after going back\n";
  }
  return warnings;
}

}  // namespace raftkv::tools::ctl
