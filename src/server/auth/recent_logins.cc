#include "server/auth/recent_logins.h"

#include <utility>

namespace raftkv::server {

const RecentLogins::Login* RecentLogins::Find(std::string_view token, uint64_t auth_stamp,
                                              Clock::time_point now) {
  const auto period = std::chrono::floor<Period>(now);
  if (auth_stamp != auth_stamp_ || period != period_) {
    logins_.clear();
    auth_stamp_ = auth_stamp;
    period_ = period;
  }
  const auto it = logins_.find(token);
  return it == logins_.end() ? nullptr : &it->second;
}

const RecentLogins::Login* RecentLogins::Add(std::string_view token, Login login) {
  return &logins_.insert_or_assign(std::string(token), std::move(login)).first->second;
}

}  // namespace raftkv::server
