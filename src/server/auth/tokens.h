// Makes and checks simple tokens, which clients send instead of a password after they have logged
// in.
//
// A token names its user and is signed with a key that all members share. So it works on every
// member, also after a restart, and a login writes nothing to the log. It becomes invalid when the
// user gets a new password or is deleted, when authentication is turned off, or when it has not
// been used for a while. Members tell each other which tokens are in use, and remember that across
// restarts (server/upkeep/token_use_sync.h).
#pragma once

#include <atomic>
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

  // Sets the lifetime of tokens. A token is valid for `ttl` after the login, and for `ttl` after
  // the last use that this object knows of.
  explicit Tokens(std::chrono::milliseconds ttl) : ttl_(ttl) {}

  // Returns a new token for a user who has logged in. One with a `scope` passes only CheckScoped.
  std::string Make(const store::AuthState& state, const store::Caller& caller,
                   Clock::time_point now, std::string_view scope = {}) const;

  // Returns the user whom the token names, or ErrInvalidAuthToken if the token is forged or has
  // expired.
  StatusOr<store::Caller> Check(const store::AuthState& state, const std::string& token,
                                Clock::time_point now);

  // Works like Check, for a token that was made for this scope. Its use does not prolong it.
  StatusOr<store::Caller> CheckScoped(const store::AuthState& state, const std::string& token,
                                      std::string_view scope, Clock::time_point now) const;

  // Returns the last use of each token that has not expired, for AddUses on another member or after
  // a restart. Tokens are named by a random part of them, with which nobody can log in.
  std::string EncodeUses(Clock::time_point now);
  // Takes note of the uses in a result of EncodeUses. Returns false if `encoded` is malformed.
  bool AddUses(std::string_view encoded);

  // Returns about how much memory the remembered tokens take.
  size_t memory_bytes() const { return known_bytes_; }
  // Remembers no further tokens beyond this. They still work, but their use does not prolong them.
  void LimitMemory(size_t bytes) { known_bytes_max_ = bytes; }

 private:
  struct Known {
    store::Caller caller;
    uint64_t nonce = 0;
    Clock::time_point last_used;
  };

  // Reads a token and checks its signature.
  static StatusOr<Known> Open(const std::string& key, const std::string& token);
  // Needs mutex_.
  bool HasExpired(const Known& known, Clock::time_point now) const;
  void Remember(const std::string& token, const Known& known, Clock::time_point now);

  const std::chrono::milliseconds ttl_;
  std::mutex mutex_;
  std::string key_;                               // the key that signed the tokens in known_
  std::unordered_map<std::string, Known> known_;  // valid tokens that were used here
  std::atomic<size_t> known_bytes_{0};
  std::atomic<size_t> known_bytes_max_{SIZE_MAX};
  Clock::time_point last_sweep_;
  // The last uses that AddUses or EncodeUses has seen, by the token's nonce.
  std::unordered_map<uint64_t, Clock::time_point> uses_;
};

}  // namespace raftkv::server
