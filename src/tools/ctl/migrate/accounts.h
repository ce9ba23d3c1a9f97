// Copies users and roles from one cluster to another. etcd's API does not hand out passwords or
// their hashes, so the operator has to supply them.
#pragma once

#include <map>
#include <ostream>
#include <string>

#include "tools/ctl/migrate/side.h"

namespace raftkv::tools::ctl {

using Passwords = std::map<std::string, std::string>;  // by user

// Reads a file with one NAME:PASSWORD on each line. Errors never quote its content.
StatusOr<Passwords> ReadPasswords(const std::string& path);

// Returns an error unless both sides let us manage users, and the target has no users or roles
// other than root. Such users and roles could otherwise get rights to data that is not theirs.
Status CheckAccounts(Side* source, Side* target);

// Copies all roles and users. A user who already exists at the target keeps the password there.
// Other users get their password from `passwords`, or else a random one. That case is reported on
// `out`, without the password.
Status CopyAccounts(Side* source, Side* target, const Passwords& passwords, std::ostream* out);

}  // namespace raftkv::tools::ctl
