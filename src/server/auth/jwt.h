// Makes and checks JSON web tokens (RFC 7519), which other programs can make and check too.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <unordered_map>

#include "common/status.h"

namespace raftkv::server {

// Holds the options in --auth-token=jwt,..., which are etcd's.
struct JwtOptions {
  std::string sign_method;       // e.g. RS256
  std::string private_key_file;  // empty: tokens are only checked
  std::string public_key_file;   // a key or a certificate
  std::chrono::seconds ttl{300};
};

// All functions are thread-safe.
class Jwt {
 public:
  using Clock = std::chrono::system_clock;

  struct Claims {
    std::string user;
    uint64_t revision = 0;  // the auth revision at the login
    Clock::time_point expiry = {};
    Clock::time_point valid_from = {};  // by the claims nbf and iat

    bool IsValidAt(Clock::time_point now) const { return valid_from <= now && now < expiry; }
  };

  // Reads the keys. Returns kInvalidArgument if a key is missing or does not fit the signing
  // method, or if the two keys are not a pair.
  static StatusOr<std::unique_ptr<Jwt>> Open(const JwtOptions& options);
  ~Jwt();

  // Returns a signed token that expires `ttl` from now; the times in `claims` are ignored.
  // Returns kFailedPrecondition without a private key.
  StatusOr<std::string> Make(const Claims& claims, Clock::time_point now) const;
  // Returns the claims of a token, or ErrInvalidAuthToken if the token was not signed with the key
  // and the method, has expired, is not valid yet, or names no user.
  StatusOr<Claims> Check(const std::string& token, Clock::time_point now) const;

 private:
  class Key;

  Jwt(const JwtOptions& options, std::unique_ptr<Key> key);
  StatusOr<Claims> Open(const std::string& token) const;

  const JwtOptions options_;
  const std::unique_ptr<Key> key_;
  // Valid tokens that were checked before, because checking a signature takes longer than a
  // request.
  mutable std::mutex mutex_;
  mutable std::unordered_map<std::string, Claims> known_;
};

}  // namespace raftkv::server
