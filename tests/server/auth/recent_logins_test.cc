// Tests how long a login is remembered, at times that the test sets.
#include "server/auth/recent_logins.h"

#include <gtest/gtest.h>

namespace raftkv::server {
namespace {

class RecentLoginsTest : public testing::Test {
 protected:
  static RecentLogins::Clock::time_point At(int ms) {
    return RecentLogins::Clock::time_point(std::chrono::milliseconds(ms));
  }

  RecentLoginsTest() {
    EXPECT_EQ(logins_.Find("token", kStamp, At(1950)), nullptr);
    logins_.Add("token", {.caller = {"u", 3}});
  }

  static constexpr uint64_t kStamp = 7;
  RecentLogins logins_;
};

TEST_F(RecentLoginsTest, FindsOnlyTheSameToken) {
  const RecentLogins::Login* login = logins_.Find("token", kStamp, At(1999));
  ASSERT_NE(login, nullptr);
  EXPECT_EQ(login->caller, (store::Caller{"u", 3}));
  for (const char* other : {"", "toke", "token2"}) {
    EXPECT_EQ(logins_.Find(other, kStamp, At(1999)), nullptr) << other;
  }
}

TEST_F(RecentLoginsTest, ForgetsWhenRightsChange) {
  EXPECT_EQ(logins_.Find("token", kStamp + 1, At(1950)), nullptr);
}

TEST_F(RecentLoginsTest, ForgetsAtTheSecondAtWhichATokenMayExpire) {
  EXPECT_EQ(logins_.Find("token", kStamp, At(2000)), nullptr);
}

TEST_F(RecentLoginsTest, ForgetsWhenTheClockIsSetBack) {
  EXPECT_EQ(logins_.Find("token", kStamp, At(500)), nullptr);
}

}  // namespace
}  // namespace raftkv::server
