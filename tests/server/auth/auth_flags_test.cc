#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "server/config/options.h"
#include "server/parse_flags.h"

namespace raftkv::server {
namespace {

TEST(AuthFlags, DefaultsAreThoseOfEtcd) {
  const auto parsed = ParseFlags({});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  const AuthOptions& auth = parsed->options.auth;
  EXPECT_EQ(auth.token_ttl, std::chrono::seconds(300));
  EXPECT_FALSE(auth.jwt);
  EXPECT_EQ(auth.bcrypt_cost, 10);
  EXPECT_EQ(auth.audit_file, "");
  EXPECT_EQ(auth.audit_level, AuditLevel::kWrite);
}

TEST(AuthFlags, AreTaken) {
  const auto parsed = ParseFlags({"--auth-token=simple", "--auth-token-ttl=7", "--bcrypt-cost=4",
                                  "--audit-log=/tmp/a", "--audit-level=all"});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  const AuthOptions& auth = parsed->options.auth;
  EXPECT_EQ(auth.token_ttl, std::chrono::seconds(7));
  EXPECT_EQ(auth.bcrypt_cost, 4);
  EXPECT_EQ(auth.audit_file, "/tmp/a");
  EXPECT_EQ(auth.audit_level, AuditLevel::kAll);
}

TEST(AuthFlags, JsonWebTokensHaveAllInOneFlag) {
  const auto parsed =
      ParseFlags({"--auth-token=jwt,pub-key=p,priv-key=k,sign-method=RS256,ttl=10m"});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  const JwtOptions& jwt = parsed->options.auth.jwt.value();
  EXPECT_EQ(jwt.sign_method, "RS256");
  EXPECT_EQ(jwt.private_key_file, "k");
  EXPECT_EQ(jwt.public_key_file, "p");
  EXPECT_EQ(jwt.ttl, std::chrono::seconds(600));
  const auto usual = ParseFlags({"--auth-token=jwt,sign-method=HS256,priv-key=k"});
  ASSERT_TRUE(usual.ok()) << usual.status();
  EXPECT_EQ(usual->options.auth.jwt->ttl, std::chrono::seconds(300)) << "not --auth-token-ttl";
}

TEST(AuthFlags, BadInputSaysWhatToDo) {
  ExpectBadFlags({"--auth-token=jwt"}, "sign-method=");
  ExpectBadFlags({"--auth-token=jwt,sign-method=RS256,key=k"}, "'key=k' is not one of");
  ExpectBadFlags({"--auth-token=jwt,sign-method=RS256,ttl=10"}, "ttl: ");
  ExpectBadFlags({"--auth-token=jwt,sign-method=RS256,ttl=0s"}, "ttl: ");
  ExpectBadFlags({"--auth-token=jwt,sign-method"}, "sign-method=");
  ExpectBadFlags({"--auth-token=simply"}, "'simple', or begin with 'jwt,'");
  ExpectBadFlags({"--auth-token-ttl=-1"}, "auth-token-ttl");
  ExpectBadFlags({"--bcrypt-cost=high"}, "bcrypt-cost");
  ExpectBadFlags({"--audit-level=some"}, "audit-level");
}

}  // namespace
}  // namespace raftkv::server
