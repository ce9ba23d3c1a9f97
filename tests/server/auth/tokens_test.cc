// Tests simple tokens, at times that the test sets.
#include "server/auth/tokens.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <vector>

#include "common/etcd_errors.h"
#include "common/formats/base64.h"
#include "common/rng.h"
#include "store/rights_changes.h"

namespace raftkv::server {
namespace {

using std::chrono::seconds;
using store::Caller;

TEST(Base64Url, EncodesAsTheRfcSays) {
  EXPECT_EQ(ToBase64Url("foobar"), "Zm9vYmFy");
  EXPECT_EQ(ToBase64Url("fooba"), "Zm9vYmE");
  EXPECT_EQ(ToBase64Url("foob"), "Zm9vYg");
  EXPECT_EQ(ToBase64Url("\xfb\xff\xfe"), "-__-");
  Rng rng(1);
  for (size_t size = 1; size < 100; ++size) {
    std::string bytes;
    while (bytes.size() < size) bytes += static_cast<char>(rng.Below(256));
    EXPECT_EQ(FromBase64Url(ToBase64Url(bytes)), bytes);
  }
}

TEST(Base64Url, TakesOneSpellingOnly) {
  for (const char* text :
       {"", "Z", "Zm9vYg==", "Zm9vYh", "Zm9v Yg", "Zm9vYg\n", "+//+", "Zm9vY", "Zm9v.mFy"}) {
    EXPECT_EQ(FromBase64Url(text), std::nullopt) << text;
  }
}

// The state of a cluster in which authentication was turned on with this key.
store::AuthState StateWith(const std::string& token_key) {
  store::AuthState state;
  std::vector<store::AuthState::RecordChange> records;
  for (const rights::Change& change :
       {store::AddUser("root"), store::GrantRole("root", "root"), store::Enable(token_key)}) {
    EXPECT_TRUE(state.Apply(change, &records).ok());
  }
  return state;
}

TEST(ScopedTokens, AreValidOnlyForTheirScope) {
  const store::AuthState state = StateWith("key");
  Tokens tokens(seconds(300));
  const Tokens::Clock::time_point now(seconds(1000));
  const std::string scoped = tokens.Make(state, {"root", 7}, now, "one call");
  EXPECT_EQ(tokens.CheckScoped(state, scoped, "one call", now)->user, "root");
  EXPECT_FALSE(tokens.CheckScoped(state, scoped, "another call", now).ok());
  EXPECT_FALSE(tokens.CheckScoped(state, scoped, "one call", now + seconds(301)).ok());
  EXPECT_FALSE(tokens.Check(state, scoped, now).ok()) << "it is no login";
  const store::AuthState off;
  EXPECT_FALSE(tokens.CheckScoped(off, tokens.Make(off, {"root", 7}, now, "call"), "call", now).ok());
}

class TokensTest : public testing::Test {
 protected:
  static constexpr seconds kTtl{300};

  // Checks a token, this many seconds after the login.
  StatusOr<Caller> CheckAt(int after, Tokens* tokens = nullptr) {
    return (tokens == nullptr ? &tokens_ : tokens)->Check(state_, token_, login_ + seconds(after));
  }

  const Tokens::Clock::time_point login_{seconds(1'800'000'000)};
  const Caller caller_{"u", 300};
  const store::AuthState state_ = StateWith("a key");
  Tokens tokens_{kTtl};
  const std::string token_ = tokens_.Make(state_, caller_, login_);
};

TEST_F(TokensTest, NameTheirUserAndPassword) {
  EXPECT_EQ(CheckAt(0).value(), caller_);
  const Caller odd{std::string("a \xc3\xbc.") + std::string(300, 'x'), 0};
  EXPECT_EQ(tokens_.Check(state_, tokens_.Make(state_, odd, login_), login_).value(), odd);
  EXPECT_NE(tokens_.Make(state_, caller_, login_), token_) << "two logins are told apart";
}

TEST_F(TokensTest, EndWhenTheyWereNotUsedForLong) {
  EXPECT_TRUE(CheckAt(200).ok());
  EXPECT_TRUE(CheckAt(500).ok());
  EXPECT_TRUE(CheckAt(800).ok());
  EXPECT_EQ(CheckAt(1101).status(), ErrInvalidAuthToken());
  EXPECT_EQ(CheckAt(1101).status(), ErrInvalidAuthToken()) << "and stay so";
}

TEST_F(TokensTest, EndWhenTheyWereNeverUsed) {
  EXPECT_EQ(CheckAt(301).status(), ErrInvalidAuthToken());
}

// Another member, or the same one after a restart, knows nothing but the key.
TEST_F(TokensTest, AreGoodOnOtherMembersForAWhileAfterTheLogin) {
  Tokens other(kTtl);
  EXPECT_EQ(CheckAt(300, &other).value(), caller_);
  EXPECT_TRUE(CheckAt(600, &other).ok()) << "now it knows it";
  EXPECT_TRUE(CheckAt(300).ok());
  Tokens restarted(kTtl);
  EXPECT_EQ(CheckAt(301, &restarted).status(), ErrInvalidAuthToken());
}

TEST_F(TokensTest, AreGoodWhereverTheirLastUseIsKnown) {
  const std::string idle = tokens_.Make(state_, caller_, login_);
  EXPECT_TRUE(tokens_.Check(state_, idle, login_).ok());
  Tokens other(kTtl);
  EXPECT_TRUE(CheckAt(1, &other).ok());
  EXPECT_TRUE(CheckAt(200).ok());
  EXPECT_TRUE(CheckAt(400).ok());
  const std::string uses = tokens_.EncodeUses(login_ + seconds(400));
  EXPECT_TRUE(other.AddUses(uses));
  Tokens third(kTtl);
  EXPECT_TRUE(third.AddUses(other.EncodeUses(login_ + seconds(500))));
  EXPECT_EQ(CheckAt(701, &third).status(), ErrInvalidAuthToken()) << "passing it on is no use";
  EXPECT_EQ(third.EncodeUses(login_ + seconds(701)), "");
  EXPECT_TRUE(CheckAt(700, &other).ok());
  EXPECT_EQ(other.Check(state_, idle, login_ + seconds(400)).status(), ErrInvalidAuthToken());
  EXPECT_FALSE(other.AddUses(uses.substr(1)));
  EXPECT_FALSE(other.AddUses(std::string(16, '\xff')));
}

TEST_F(TokensTest, EndWithTheKey) {
  EXPECT_TRUE(CheckAt(1).ok());
  EXPECT_EQ(tokens_.Check(StateWith("another"), token_, login_).status(), ErrInvalidAuthToken());
  EXPECT_EQ(tokens_.Check(store::AuthState(), token_, login_).status(), ErrInvalidAuthToken());
  EXPECT_TRUE(CheckAt(2).ok()) << "a member may lag behind, and then catch up";
}

TEST_F(TokensTest, CutOrChangedTokensAreRefused) {
  for (size_t i = 0; i < token_.size(); ++i) {
    EXPECT_FALSE(tokens_.Check(state_, token_.substr(0, i), login_).ok()) << i;
    std::string changed = token_;
    changed[i] = changed[i] == 'A' ? 'B' : 'A';
    EXPECT_EQ(tokens_.Check(state_, changed, login_).status(), ErrInvalidAuthToken()) << i;
  }
  for (const std::string& text : {token_ + "A", token_ + "=", token_ + token_, std::string("x"),
                                  std::string("x.18446744073709551615")}) {
    EXPECT_EQ(tokens_.Check(state_, text, login_).status(), ErrInvalidAuthToken()) << text;
  }
}

}  // namespace
}  // namespace raftkv::server
