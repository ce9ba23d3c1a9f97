#include "server/config/auth_flags.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <map>

#include "common/formats/quantities.h"
#include "common/url.h"

namespace raftkv::server {
namespace {

// Reads "jwt,sign-method=RS256,priv-key=FILE,pub-key=FILE,ttl=10m".
StatusOr<JwtOptions> ReadJwt(const std::string& text) {
  JwtOptions jwt;
  std::vector<std::string> parts = SplitCommas(text);
  parts.erase(parts.begin());
  std::map<std::string, std::string> given;
  for (const std::string& part : parts) {
    const size_t equals = std::min(part.find('='), part.size());
    const std::string name = part.substr(0, equals);
    std::string value = part.substr(std::min(equals + 1, part.size()));
    if (given.emplace(name, value).first->second != value) {
      return InvalidArgument("--auth-token: " + name + " is given twice; remove one");
    }
    if (name == "sign-method") {
      jwt.sign_method = value;
    } else if (name == "priv-key") {
      jwt.private_key_file = value;
    } else if (name == "pub-key") {
      jwt.public_key_file = value;
    } else if (name == "ttl") {
      const std::string problem = DurationToMs(value);
      if (!problem.empty()) return InvalidArgument("--auth-token: ttl: " + problem);
      if (value == "0") return InvalidArgument("--auth-token: ttl: it must be more than 0");
      jwt.ttl = std::chrono::seconds((std::stoull(value) + 999) / 1000);
    } else {
      return InvalidArgument("--auth-token: '" + part +
                             "' is not one of sign-method=, priv-key=, pub-key= and ttl=");
    }
  }
  if (!jwt.sign_method.empty()) return jwt;
  return InvalidArgument("--auth-token: jwt needs sign-method=, such as RS256");
}

}  // namespace

void DefineAuthFlags(CLI::App* app, ServerOptions* options, AuthFlags* flags) {
  app->add_option("--auth-token", flags->token,
                  "Tokens that users get when they log in: 'simple', or JSON web tokens: "
                  "jwt,sign-method=RS256,priv-key=FILE,pub-key=FILE,ttl=5m");
  app->add_option("--auth-token-ttl", flags->token_ttl_s,
                  "Seconds until a simple token expires if it is not used")
      ->check(CLI::Range(0, 1'000'000'000));
  app->add_option("--bcrypt-cost", options->auth.bcrypt_cost,
                  "Cost of checking a password, from " + std::to_string(kBcryptCostMin) + " to " +
                      std::to_string(kBcryptCostMax) + "; each step doubles the CPU time");
  app->add_option("--audit-log", options->auth.audit_file,
                  "Write an audit log to this file: who did what, and who was refused");
  app->add_option("--audit-level", flags->audit_level,
                  "What --audit-log contains besides refused calls: 'auth' (logins, users and "
                  "roles), 'write' (also all changes), or 'all' (also reads)")
      ->check(CLI::IsMember({"auth", "write", "all"}));
}

Status ResolveAuthFlags(const AuthFlags& flags, ServerOptions* options,
                        std::vector<std::string>* warnings) {
  AuthOptions& auth = options->auth;
  // As in etcd, these two fall back to their defaults.
  if (flags.token_ttl_s > 0) auth.token_ttl = std::chrono::seconds(flags.token_ttl_s);
  if (auth.bcrypt_cost < kBcryptCostMin || auth.bcrypt_cost > kBcryptCostMax) {
    auth.bcrypt_cost = AuthOptions().bcrypt_cost;
    warnings->push_back("--bcrypt-cost has no effect: it must be from " +
                        std::to_string(kBcryptCostMin) + " to " + std::to_string(kBcryptCostMax));
  }
  auth.audit_level = flags.audit_level == "auth"    ? AuditLevel::kAuth
                     : flags.audit_level == "write" ? AuditLevel::kWrite
                                                    : AuditLevel::kAll;
  if (flags.token == "simple") return Status::Ok();
  if (flags.token != "jwt" && !flags.token.starts_with("jwt,")) {
    return InvalidArgument("--auth-token must be 'simple', or begin with 'jwt,'");
  }
  RAFTKV_ASSIGN_OR_RETURN(auth.jwt, ReadJwt(flags.token));
  return Status::Ok();
}

}  // namespace raftkv::server
