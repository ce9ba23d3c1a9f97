#include "tools/ctl/migrate/accounts.h"

#include <fstream>

#include "common/formats/saved_text.h"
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

Status CopyRole(Side* source, Side* target, const std::string& name) {
  etcdserverpb::AuthRoleGetRequest get;
  get.set_role(name);
  RAFTKV_ASSIGN_OR_RETURN(const auto role, source->Call(&AuthStub::RoleGet, get));
  etcdserverpb::AuthRoleAddRequest add;
  add.set_name(name);
  const Status added = target->Call(&AuthStub::RoleAdd, add).status();
  if (!added.ok() && added.code() != Code::kAlreadyExists) return added;
  if (name == "root") return Status::Ok();  // it may do everything
  for (const authpb::Permission& permission : role.perm()) {
    etcdserverpb::AuthRoleGrantPermissionRequest grant;
    grant.set_name(name);
    *grant.mutable_perm() = permission;
    RAFTKV_RETURN_IF_ERROR(target->Call(&AuthStub::RoleGrantPermission, grant).status());
  }
  return Status::Ok();
}

Status CopyUser(Side* source, Side* target, const std::string& name, const Passwords& passwords,
                std::ostream* out) {
  etcdserverpb::AuthUserGetRequest get;
  get.set_name(name);
  RAFTKV_ASSIGN_OR_RETURN(const auto user, source->Call(&AuthStub::UserGet, get));
  etcdserverpb::AuthUserAddRequest add;
  add.set_name(name);
  // A user who is added without a password can never be given one.
  add.set_password(passwords.contains(name) ? passwords.at(name) : NewClientId());
  const Status added = target->Call(&AuthStub::UserAdd, add).status();
  if (!added.ok() && added.code() != Code::kAlreadyExists) return added;
  if (added.ok() && !passwords.contains(name)) {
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

Status CheckAccounts(Side* source, Side* target) {
  RAFTKV_RETURN_IF_ERROR(ListAccounts(source).status());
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

Status CopyAccounts(Side* source, Side* target, const Passwords& passwords, std::ostream* out) {
  RAFTKV_ASSIGN_OR_RETURN(const AccountNames names, ListAccounts(source));
  for (const std::string& role : names.roles)
    RAFTKV_RETURN_IF_ERROR(CopyRole(source, target, role));
  for (const std::string& user : names.users) {
    RAFTKV_RETURN_IF_ERROR(CopyUser(source, target, user, passwords, out));
  }
  *out << "copied " << names.users.size() << " users and " << names.roles.size() << " roles\n";
  return Status::Ok();
}

}  // namespace raftkv::tools::ctl
