// Remembers, for a moment, whom a token names and what that user may do.
//
// A busy client sends the same token thousands of times a second. Checking it each time takes two
// locks and several copies, which is a tenth of what a read from memory costs.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>

#include "store/records/command.h"
#include "store/rights/auth_state.h"

namespace raftkv::server {

// This class is not thread-safe, so each thread that receives calls has its own object.
class RecentLogins {
 public:
  using Clock = std::chrono::system_clock;

  // Sets how long logins are remembered: all are forgotten at each full tenth of a second. JSON web
  // tokens expire at full seconds, so none is remembered for longer than it is valid.
  using Period = std::chrono::duration<int64_t, std::deci>;

  struct Login {
    store::Caller caller;
    std::shared_ptr<const store::Rights> rights;  // null: the user may do everything
  };

  // Returns the login of a token, or null if it is not remembered. `auth_stamp` is the present
  // KvStore::auth_stamp(): any change of users or roles drops all logins. The result is valid until
  // the next call of Find.
  const Login* Find(std::string_view token, uint64_t auth_stamp, Clock::time_point now);

  // Remembers a token that was checked after the last call of Find.
  const Login* Add(std::string_view token, Login login);

 private:
  struct Hash : std::hash<std::string_view> {
    using is_transparent = void;
  };

  uint64_t auth_stamp_ = 0;
  std::chrono::time_point<Clock, Period> period_;
  std::unordered_map<std::string, Login, Hash, std::equal_to<>> logins_;  // by token
};

}  // namespace raftkv::server
