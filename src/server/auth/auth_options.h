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
  // Whether the common name in a client's certificate says which user the client is.
  bool certificates_name_users = false;
  std::string audit_file;  // empty: no audit log
  AuditLevel audit_level = AuditLevel::kWrite;
};

}  // namespace raftkv::server
