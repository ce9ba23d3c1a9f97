// Holds the options for authentication and the audit log.
#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "server/auth/audit_log.h"
#include "server/auth/jwt.h"
#include "server/auth/password.h"

namespace raftkv::server {

struct AuthOptions {
  std::chrono::seconds token_ttl{300};
  std::optional<JwtOptions> jwt;  // unset: simple tokens (tokens.h)
  int bcrypt_cost = kBcryptCostDefault;
  // One comparison takes a core for 65 ms. With a second thread, a slow one (a high cost) does not
  // hold up all others. This number is also what protects Raft from a flood of logins. A lower priority
  // would give their time to other programs as well.
  size_t bcrypt_threads = 2;
  // Whether the common name in a client's certificate says which user the client is.
  bool certificates_name_users = false;
  std::string audit_file;  // empty: no audit log
  AuditLevel audit_level = AuditLevel::kWrite;
};

}  // namespace raftkv::server
