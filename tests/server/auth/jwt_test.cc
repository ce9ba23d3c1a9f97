// Tests JSON web tokens: every signing method, and tokens that must be refused.
#include "server/auth/jwt.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/ec.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>

#include <filesystem>
#include <fstream>
#include <string>

#include "common/etcd_errors.h"
#include "common/formats/base64.h"
#include "server/directory_fixture.h"
#include "tls/pem.h"

namespace raftkv::server {
namespace {

using std::chrono::seconds;
using testing::HasSubstr;

constexpr char kSecret[] = "a secret that two sides know";

class JwtTest : public DirectoryFixture {
 protected:
  JwtTest() { std::ofstream(dir_ + "/secret") << kSecret; }

  // Makes a key in the files NAME and NAME.pub. `detail`: the curve, or the number of bits.
  void MakeKey(const std::string& name, int type, int detail = 0) {
    const std::unique_ptr<EVP_PKEY_CTX, decltype(&EVP_PKEY_CTX_free)> context(
        EVP_PKEY_CTX_new_id(type, nullptr), EVP_PKEY_CTX_free);
    ASSERT_EQ(EVP_PKEY_keygen_init(context.get()), 1);
    if (type == EVP_PKEY_RSA) {
      ASSERT_EQ(EVP_PKEY_CTX_set_rsa_keygen_bits(context.get(), detail), 1);
    }
    if (type == EVP_PKEY_EC) {
      ASSERT_EQ(EVP_PKEY_CTX_set_ec_paramgen_curve_nid(context.get(), detail), 1);
    }
    EVP_PKEY* made = nullptr;
    ASSERT_EQ(EVP_PKEY_keygen(context.get(), &made), 1);
    const tls::KeyPtr key(made);
    std::ofstream(dir_ + "/" + name) << tls::ToPem(key.get()).value();
    const tls::BioPtr out(BIO_new_file((dir_ + "/" + name + ".pub").c_str(), "w"));
    ASSERT_EQ(PEM_write_bio_PUBKEY(out.get(), key.get()), 1);
  }

  StatusOr<std::unique_ptr<Jwt>> Open(const std::string& method, const std::string& private_key,
                                      const std::string& public_key) {
    const auto path = [&](const std::string& name) {
      return name.empty() ? "" : dir_ + "/" + name;
    };
    return Jwt::Open({method, path(private_key), path(public_key), kTtl});
  }

  // Makes a token with a secret, as anybody who has the secret could.
  static std::string Sign(const std::string& header, const std::string& body) {
    const std::string content = ToBase64Url(header) + '.' + ToBase64Url(body);
    unsigned char digest[EVP_MAX_MD_SIZE];
    unsigned int size = 0;
    HMAC(EVP_sha256(), kSecret, static_cast<int>(sizeof(kSecret) - 1),
         reinterpret_cast<const unsigned char*>(content.data()), content.size(), digest, &size);
    return content + '.' + ToBase64Url({reinterpret_cast<const char*>(digest), size});
  }

  static constexpr seconds kTtl{300};
  const Jwt::Clock::time_point now_{seconds(1'800'000'000)};
};

TEST_F(JwtTest, EveryMethodMakesTokensThatItsPublicKeyChecks) {
  MakeKey("rsa", EVP_PKEY_RSA, 2048);
  MakeKey("p256", EVP_PKEY_EC, NID_X9_62_prime256v1);
  MakeKey("p384", EVP_PKEY_EC, NID_secp384r1);
  MakeKey("p521", EVP_PKEY_EC, NID_secp521r1);
  MakeKey("ed25519", EVP_PKEY_ED25519);
  const std::pair<std::string, std::string> methods[] = {
      {"RS256", "rsa"},    {"RS384", "rsa"},    {"RS512", "rsa"},    {"PS256", "rsa"},
      {"PS384", "rsa"},    {"PS512", "rsa"},    {"ES256", "p256"},   {"ES384", "p384"},
      {"ES512", "p521"},   {"HS256", "secret"}, {"HS384", "secret"}, {"HS512", "secret"},
      {"EdDSA", "ed25519"}};
  std::string last;
  for (const auto& [method, key] : methods) {
    const bool has_public = key != "secret";
    const auto maker = Open(method, key, "");
    ASSERT_TRUE(maker.ok()) << method << ": " << maker.status();
    const auto checker = Open(method, has_public ? "" : key, has_public ? key + ".pub" : "");
    ASSERT_TRUE(checker.ok()) << method << ": " << checker.status();
    for (int i = 0; i < 20; ++i) {  // numbers with leading zeros are rare
      const std::string token = (*maker)->Make({"u", 7}, now_).value();
      const auto claims = (*checker)->Check(token, now_ + seconds(299));
      ASSERT_TRUE(claims.ok()) << method << ": " << token;
      EXPECT_EQ(claims->user, "u");
      EXPECT_EQ(claims->revision, 7u);
      EXPECT_TRUE((*maker)->Check(token, now_).ok()) << "its private key will do too";
      EXPECT_EQ((*checker)->Check(token, now_ + seconds(300)).status(), ErrInvalidAuthToken());
      EXPECT_EQ((*checker)->Check(token + "A", now_).status(), ErrInvalidAuthToken());
      if (!last.empty()) {
        EXPECT_FALSE((*checker)->Check(last, now_).ok()) << method;
      }
      if (i == 19) last = token;
    }
    if (has_public) {
      EXPECT_EQ((*checker)->Make({"u", 7}, now_).status().code(), Code::kFailedPrecondition);
    }
  }
}

TEST_F(JwtTest, TokensThatOthersMadeAreChecked) {
  const auto jwt = Open("HS256", "secret", "").value();
  const std::string header = R"({"alg":"HS256"})";
  const auto check = [&](const std::string& head, const std::string& body) {
    return jwt->Check(Sign(head, body), now_).status();
  };
  const std::string good = R"({"username":"u","revision":3,"exp":1800000001,"aud":["x"]})";
  EXPECT_EQ(check(header, good), Status::Ok());
  for (const std::string head : {R"({"alg":"none"})", R"({"alg":"HS512"})", R"({"alg":["HS256"]})",
                                 R"({"alg":null})", "{}", "[]", "HS256", "{"}) {
    EXPECT_EQ(check(head, good), ErrInvalidAuthToken()) << head;
  }
  for (const std::string body :
       {R"({"revision":3,"exp":1800000001})", R"({"username":"","revision":3,"exp":1800000001})",
        R"({"username":7,"revision":3,"exp":1800000001})", R"({"username":"u","exp":1800000001})",
        R"({"username":"u","revision":-3,"exp":1800000001})",
        R"({"username":"u","revision":"3","exp":1800000001})",
        R"({"username":"u","revision":1e300,"exp":1800000001})", R"({"username":"u","revision":3})",
        R"({"username":"u","revision":3,"exp":1800000000})",
        R"({"username":"u","revision":3,"exp":null})", "[]", "", "{"}) {
    EXPECT_EQ(check(header, body), ErrInvalidAuthToken()) << body;
  }
  const std::string nested = std::string(200'000, '[') + std::string(200'000, ']');
  EXPECT_EQ(check(header, R"({"username":)" + nested + "}"), ErrInvalidAuthToken());
  const std::string token = Sign(header, good);
  const size_t signature = token.rfind('.');
  for (const std::string& text :
       {token.substr(0, signature), token.substr(0, signature + 1), token + ".x",
        Sign(R"({"alg":"none"})", good).substr(0, signature), std::string("."),
        std::string("..")}) {
    EXPECT_EQ(jwt->Check(text, now_).status(), ErrInvalidAuthToken()) << text;
  }
}

// An attack known since 2015: a token signed with HS256, with the text of the public key as the
// secret.
TEST_F(JwtTest, ThePublicKeyIsNoSecret) {
  MakeKey("rsa", EVP_PKEY_RSA, 2048);
  std::filesystem::copy_file(dir_ + "/rsa.pub", dir_ + "/text");
  const std::string forged = Open("HS256", "text", "").value()->Make({"root", 1}, now_).value();
  EXPECT_EQ(Open("RS256", "", "rsa.pub").value()->Check(forged, now_).status(),
            ErrInvalidAuthToken());
}

TEST_F(JwtTest, AKeyThatDoesNotFitIsRefusedAtTheStart) {
  MakeKey("rsa", EVP_PKEY_RSA, 2048);
  MakeKey("p256", EVP_PKEY_EC, NID_X9_62_prime256v1);
  const auto refusal = [&](const std::string& method, const std::string& private_key,
                           const std::string& public_key) {
    const auto opened = Open(method, private_key, public_key);
    EXPECT_EQ(opened.status().code(), Code::kInvalidArgument);
    return opened.status().message();
  };
  EXPECT_THAT(refusal("none", "rsa", ""), HasSubstr("'none' is not one of"));
  EXPECT_THAT(refusal("RS1", "rsa", ""), HasSubstr("'RS1' is not one of"));
  EXPECT_THAT(refusal("XS256", "rsa", ""), HasSubstr("'XS256' is not one of"));
  EXPECT_THAT(refusal("RS256", "", ""), HasSubstr("needs priv-key or pub-key"));
  EXPECT_THAT(refusal("HS256", "", "rsa.pub"), HasSubstr("needs priv-key, the secret"));
  EXPECT_THAT(refusal("RS256", "p256", ""), HasSubstr("is no private key in PEM for RS256"));
  EXPECT_THAT(refusal("ES384", "p256", ""), HasSubstr("is no private key in PEM for ES384"));
  EXPECT_THAT(refusal("RS256", "rsa.pub", ""), HasSubstr("is no private key"));
  EXPECT_THAT(refusal("RS256", "", "rsa"), HasSubstr("is no public key"));
  EXPECT_THAT(refusal("RS256", "missing", ""), HasSubstr("can't read the key file"));
  EXPECT_THAT(refusal("RS256", ".", ""), HasSubstr("can't read the key file"));
}

}  // namespace
}  // namespace raftkv::server
