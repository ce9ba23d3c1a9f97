// Makes and checks simple tokens, which clients send instead of a password after they have logged
// in.
//
// A token names its user and is signed with a key that all members share. So it works on every
// member, also after a restart, and a login writes nothing to the log. It becomes invalid when the
// user gets a new password or is deleted, when authentication is turned off, or when it has not
// been used for a while.
#pragma once

#include <chrono>
#include <cstdint>
#include <mutex>
#include <string>
#include <string_view>
#include <unordered_map>

#include "common/status.h"
#include "store/records/command.h"
#include "store/rights/auth_state.h"

namespace raftkv::server {

// All functions are thread-safe.
class Tokens {
 public:
  using Clock = std::chrono::system_clock;

  // Sets the lifetime of tokens. A token is valid for `ttl` after the login and, on each member,
  // for `ttl` after it was last used there.
  explicit Tokens(std::chrono::milliseconds ttl) : ttl_(ttl) {}

  // Returns a new token for a user who has logged in.
  std::string Make(const store::AuthState& state, const store::Caller& caller,
                   Clock::time_point now) const;

  // Returns the user whom the token names, or ErrInvalidAuthToken if the token is forged or has
  // expired.
  StatusOr<store::Caller> Check(const store::AuthState& state, const std::string& token,
                                Clock::time_point now);

 private:
  struct Known {
    store::Caller caller;
    Clock::time_point last_used;
  };

  // Reads a token and checks its signature.
  static StatusOr<Known> Open(const std::string& key, const std::string& token);
  void Remember(const std::string& token, const Known& known, Clock::time_point now);

  const std::chrono::milliseconds ttl_;
  std::mutex mutex_;
  std::string key_;                               // the key that signed the tokens in known_
  std::unordered_map<std::string, Known> known_;  // valid tokens that were used here
  Clock::time_point last_sweep_;
};

}  // namespace raftkv::server
