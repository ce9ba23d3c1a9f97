#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "server/config/options.h"

namespace raftkv::server {
namespace {

StatusOr<ParsedOptions> ParseAuth(const std::vector<std::string>& flags) {
  std::vector<const char*> args{"raftkvd"};
  for (const std::string& flag : flags) args.push_back(flag.c_str());
  return ParseOptions(static_cast<int>(args.size()), args.data());
}

void ExpectNoAuth(const std::string& flag, const std::string& part) {
  const auto parsed = ParseAuth({flag});
  ASSERT_FALSE(parsed.ok()) << flag;
  EXPECT_EQ(parsed.status().code(), Code::kInvalidArgument);
  EXPECT_NE(parsed.status().message().find(part), std::string::npos)
      << "no '" << part << "' in: " << parsed.status();
}

TEST(AuthFlags, DefaultsAreThoseOfEtcd) {
  const auto parsed = ParseAuth({});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  const AuthOptions& auth = parsed->options.auth;
  EXPECT_EQ(auth.token_ttl, std::chrono::seconds(300));
  EXPECT_FALSE(auth.jwt);
  EXPECT_EQ(auth.bcrypt_cost, 10);
  EXPECT_EQ(auth.audit_file, "");
  EXPECT_EQ(auth.audit_level, AuditLevel::kWrite);
}

TEST(AuthFlags, AreTaken) {
  const auto parsed = ParseAuth({"--auth-token=simple", "--auth-token-ttl=7", "--bcrypt-cost=4",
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
      ParseAuth({"--auth-token=jwt,pub-key=p,priv-key=k,sign-method=RS256,ttl=10m"});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  const JwtOptions& jwt = parsed->options.auth.jwt.value();
  EXPECT_EQ(jwt.sign_method, "RS256");
  EXPECT_EQ(jwt.private_key_file, "k");
  EXPECT_EQ(jwt.public_key_file, "p");
  EXPECT_EQ(jwt.ttl, std::chrono::seconds(600));
  const auto usual = ParseAuth({"--auth-token=jwt,sign-method=HS256,priv-key=k"});
  ASSERT_TRUE(usual.ok()) << usual.status();
  EXPECT_EQ(usual->options.auth.jwt->ttl, std::chrono::seconds(300)) << "not --auth-token-ttl";
}

TEST(AuthFlags, BadInputSaysWhatToDo) {
  ExpectNoAuth("--auth-token=jwt", "sign-method=");
  ExpectNoAuth("--auth-token=jwt,sign-method=RS256,key=k", "'key=k' is not one of");
  ExpectNoAuth("--auth-token=jwt,sign-method=RS256,ttl=10", "ttl: ");
  ExpectNoAuth("--auth-token=jwt,sign-method=RS256,ttl=0s", "ttl: ");
  ExpectNoAuth("--auth-token=jwt,sign-method", "sign-method=");
  ExpectNoAuth("--auth-token=simply", "'simple', or begin with 'jwt,'");
  ExpectNoAuth("--auth-token-ttl=0", "auth-token-ttl");
  ExpectNoAuth("--bcrypt-cost=3", "bcrypt-cost");
  ExpectNoAuth("--bcrypt-cost=32", "bcrypt-cost");
  ExpectNoAuth("--audit-level=some", "audit-level");
}

}  // namespace
}  // namespace raftkv::server
