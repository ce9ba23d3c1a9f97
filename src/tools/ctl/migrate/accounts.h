// Copies users and roles from one cluster to another.
#pragma once

#include <map>
#include <ostream>
#include <string>

#include "etcd/accounts.h"
#include "tools/ctl/migrate/side.h"

namespace raftkv::tools::ctl {

using Passwords = std::map<std::string, std::string>;  // by user

// Reads a file with one NAME:PASSWORD on each line. Errors never quote its content.
StatusOr<Passwords> ReadPasswords(const std::string& path);

// Returns the users and roles that etcd's API shows, which is without passwords.
StatusOr<etcd::Accounts> AskForAccounts(Side* side);

// Returns whether authentication is on.
StatusOr<bool> NeedsLogin(Side* side);
// Returns an error if authentication is off at a side that is to get protected data.
Status CheckNeedsLoginToo(Side* side);

// Returns an error if CopyAccounts would fail.
Status CheckAccountsCanBeCopied(const etcd::Accounts& accounts, const Passwords& passwords);
// Returns an error if the target has users or roles other than root. Those could get rights to data
// that is not theirs.
Status CheckHasOnlyRoot(Side* target);

// Deletes these users and roles at the target, except root.
Status DeleteAccounts(const etcd::Accounts& accounts, Side* target);

// Gives root at the target its password hash in `accounts`, if it has one. This ends root's logins.
Status CopyRootPassword(const etcd::Accounts& accounts, Side* target);

// Gives the target these roles and users. A user who exists there keeps the password. Other users get
// theirs from `passwords`, or else from `accounts` if it `has_hashes`, or else a random one. That case
// is reported on `out`, without the password.
Status CopyAccounts(const etcd::Accounts& accounts, bool has_hashes, const Passwords& passwords,
                    Side* target, std::ostream* out);

// Changes the users and roles of `side`, which may be etcd, from `present` to `wanted`. Both must have
// the hashes of passwords. Root keeps its password, and so does `own_user`, whose login a change would
// end. Returns a line of warning for each password that still differs.
StatusOr<std::string> MirrorAccounts(const etcd::Accounts& wanted, const etcd::Accounts& present,
                                     const Passwords& passwords, const std::string& own_user,
                                     Side* side);

}  // namespace raftkv::tools::ctl
