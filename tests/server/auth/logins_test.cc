// Tests passwords, and how users are identified.
#include "server/auth/logins.h"

#include <gtest/gtest.h>

#include <atomic>
#include <fstream>
#include <future>
#include <string>
#include <vector>

#include "common/etcd_errors.h"
#include "server/directory_fixture.h"
#include "store/rights_changes.h"

namespace raftkv::server {
namespace {

using store::Caller;

TEST(Password, OnlyTheRightOnePasses) {
  const std::string hash = HashPassword("secret", kBcryptCostMin).value();
  EXPECT_TRUE(IsPassword("secret", hash));
  EXPECT_FALSE(IsPassword("secret2", hash));
  EXPECT_FALSE(IsPassword("", hash));
  EXPECT_FALSE(IsPassword(std::string("secret\0x", 8), hash));
  EXPECT_NE(HashPassword("secret", kBcryptCostMin).value(), hash) << "each has its own salt";
  EXPECT_FALSE(IsPassword("secret", ""));
  EXPECT_FALSE(IsPassword("secret", "no hash"));
}

// Otherwise the first 72 bytes of a password would be enough to log in.
TEST(Password, WhatWouldBeCutIsRefused) {
  const std::string longest(72, 'x');
  const std::string hash = HashPassword(longest, kBcryptCostMin).value();
  EXPECT_TRUE(IsPassword(longest, hash));
  EXPECT_FALSE(IsPassword(longest + 'x', hash));
  EXPECT_EQ(HashPassword(longest + 'x', kBcryptCostMin).status().code(), Code::kInvalidArgument);
  EXPECT_EQ(HashPassword(std::string("a\0b", 3), kBcryptCostMin).status().code(),
            Code::kInvalidArgument);
}

// This one was made by etcd 3.4.23.
TEST(Password, HashesFromEtcdAreTaken) {
  const std::string hash = "$2a$10$pDPU3oMKvw57ISwQnkYsiez1uaROL2qMKBqjsvjSjb0nSP6jAyCl6";
  EXPECT_TRUE(IsPassword("a password for etcd", hash));
  EXPECT_FALSE(IsPassword("another password", hash));
}

class LoginsTest : public DirectoryFixture {
 protected:
  LoginsTest() { Open({}); }

  void Open(AuthOptions options, std::unique_ptr<Jwt> jwt = nullptr) {
    options.bcrypt_cost = kBcryptCostMin;
    logins_.emplace(options, std::move(jwt));
    state_ = store::AuthState();
    const std::string hash = HashPassword("secret", kBcryptCostMin).value();
    for (const rights::Change& change :
         {store::AddUser("root"), store::GrantRole("root", "root"), store::AddUser("u", hash),
          store::AddUser("no password"), store::Enable()}) {
      Apply(change);
    }
  }
  void Apply(const rights::Change& change) {
    std::vector<store::AuthState::RecordChange> records;
    ASSERT_TRUE(state_.Apply(change, &records).ok());
  }

  // Starts all of them before it waits.
  std::vector<StatusOr<std::string>> LogIn(int times, const std::string& name,
                                           const std::string& password) {
    const auto state = std::make_shared<const store::AuthState>(state_);
    std::vector<std::promise<StatusOr<std::string>>> promises(static_cast<size_t>(times));
    for (auto& promise : promises) {
      logins_->LogIn(state, name, password, {}, [&promise](StatusOr<std::string> token) {
        promise.set_value(std::move(token));
      });
    }
    std::vector<StatusOr<std::string>> tokens;
    for (auto& promise : promises) tokens.push_back(promise.get_future().get());
    return tokens;
  }
  StatusOr<Caller> Identify(const std::string& token, const std::string& certificate = "") {
    return logins_->Identify(state_, {token, certificate, ""});
  }

  store::AuthState state_;
  std::optional<Logins> logins_;
};

TEST_F(LoginsTest, EqualLoginsCostOneComparison) {
  for (const auto& token : LogIn(200, "u", "secret")) {
    ASSERT_TRUE(token.ok()) << token.status();
    EXPECT_EQ(Identify(*token)->user, "u");
  }
  EXPECT_EQ(logins_->comparisons(), 1u);
  EXPECT_TRUE(LogIn(1, "u", "secret")[0].ok());
  EXPECT_EQ(logins_->comparisons(), 1u) << "it is remembered";
  Apply(store::ChangePassword("u", HashPassword("new", kBcryptCostMin).value()));
  EXPECT_EQ(LogIn(1, "u", "secret")[0].status(), ErrAuthFailed());
  EXPECT_TRUE(LogIn(1, "u", "new")[0].ok());
  EXPECT_EQ(logins_->comparisons(), 3u);
}

// So the time of an answer does not tell whether a user exists.
TEST_F(LoginsTest, EveryWrongLoginCostsOneComparison) {
  uint64_t comparisons = 0;
  for (const std::string name : {"u", "nobody", "no password", ""}) {
    for (const std::string password : {"wrong", "nobody's password", "", "wrong"}) {
      EXPECT_EQ(LogIn(1, name, password)[0].status(), ErrAuthFailed()) << name << ' ' << password;
      EXPECT_EQ(logins_->comparisons(), ++comparisons) << name << ' ' << password;
    }
  }
}

TEST_F(LoginsTest, ANameThatNoUserCanHaveDoesNotWaitInMemory) {
  const std::string name(store::kNameBytesMax + 1, 'u');
  EXPECT_EQ(LogIn(1, name, "secret")[0].status(), ErrAuthFailed());
  EXPECT_EQ(logins_->comparisons(), 0u);
}

TEST_F(LoginsTest, TheTokenNamesThePasswordThatWasGiven) {
  const std::string token = LogIn(1, "u", "secret")[0].value();
  const uint64_t credential = state_.FindUser("u")->credential;
  EXPECT_EQ(Identify(token).value(), (Caller{"u", credential}));
  Apply(store::ChangePassword("u", "other"));
  EXPECT_EQ(Identify(token)->credential, credential) << "which is no longer u's";
  EXPECT_NE(state_.FindUser("u")->credential, credential);
}

TEST_F(LoginsTest, AHashIsMadeForEachPasswordButNone) {
  const auto hash = [&](const std::string& password) {
    std::promise<StatusOr<std::string>> promise;
    logins_->Hash(password, {},
                  [&](StatusOr<std::string> made) { promise.set_value(std::move(made)); });
    return promise.get_future().get();
  };
  EXPECT_TRUE(IsPassword("x", hash("x").value()));
  EXPECT_EQ(hash("").value(), "");
  EXPECT_EQ(hash(std::string(73, 'x')).status().code(), Code::kInvalidArgument);
}

TEST_F(LoginsTest, CertificatesNameUsersOnlyIfAsked) {
  EXPECT_EQ(Identify("").status(), ErrUserEmpty());
  EXPECT_EQ(Identify("", "u").status(), ErrUserEmpty());
  AuthOptions options;
  options.certificates_name_users = true;
  Open(options);
  EXPECT_EQ(Identify("").status(), ErrUserEmpty());
  EXPECT_EQ(Identify("", "u").value(), (Caller{"u", 0}));
  EXPECT_EQ(Identify("wrong", "u").status(), ErrInvalidAuthToken()) << "never a way round it";
  EXPECT_EQ(Identify(LogIn(1, "u", "secret")[0].value(), "root")->user, "u");
}

TEST_F(LoginsTest, AfterStopThereIsAnAnswerToo) {
  logins_->Stop();
  EXPECT_EQ(LogIn(1, "u", "secret")[0].status(), ErrStopped());
}

TEST_F(LoginsTest, JsonWebTokensEndWithTheAuthRevision) {
  std::ofstream(dir_ + "/secret") << "secret";
  const JwtOptions jwt{"HS256", dir_ + "/secret", "", std::chrono::seconds(300)};
  Open({}, Jwt::Open(jwt).value());
  const std::string token = LogIn(1, "u", "secret")[0].value();
  EXPECT_EQ(Identify(token).value(), (Caller{"u", state_.FindUser("u")->credential}));
  const std::string own = logins_->TokenFor(state_, {"u", 5});
  EXPECT_EQ(Identify(own).value(), (Caller{"u", 5})) << "members ask each other with these";
  Apply(store::AddRole("r"));
  EXPECT_EQ(Identify(token).status(), ErrAuthOldRevision());
  // This member lags behind the one that gave out the token. If the password is a new one, the
  // write is refused when it is applied.
  const std::string newer =
      Jwt::Open(jwt).value()->Make({"u", state_.revision() + 1}, Logins::Clock::now()).value();
  EXPECT_EQ(Identify(newer).value(), (Caller{"u", state_.FindUser("u")->credential}));
}

}  // namespace
}  // namespace raftkv::server
