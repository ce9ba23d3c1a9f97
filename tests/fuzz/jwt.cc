// JSON web tokens (src/server/auth/jwt.h). The input is tried as a token and as a signature. It is also
// signed, with its first line as the header and the rest as the claims.
#include "server/auth/jwt.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <chrono>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>

#include "common/etcd_errors.h"
#include "common/formats/base64.h"
#include "fuzz/fuzz.h"
#include "tls/pem.h"

namespace raftkv::fuzz {
namespace {

constexpr std::string_view kJwtSecret = "a secret that two sides know";
constexpr int kJwtNowSeconds = 1'800'000'000;
constexpr server::Jwt::Clock::time_point kJwtNow{std::chrono::seconds(kJwtNowSeconds)};

std::unique_ptr<server::Jwt> OpenJwt(const std::string& method, std::string_view key) {
  const MemoryFile file(key);
  return server::Jwt::Open(server::JwtOptions{method, file.path()}).value();
}

std::string NewCurveKey() {
  const tls::KeyPtr key(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"));
  return tls::ToPem(key.get()).value();
}

std::string SignedJwt(std::string_view header, std::string_view body) {
  const std::string content = ToBase64Url(header) + '.' + ToBase64Url(body);
  unsigned char digest[EVP_MAX_MD_SIZE];
  unsigned int size = 0;
  HMAC(EVP_sha256(), kJwtSecret.data(), static_cast<int>(kJwtSecret.size()),
       reinterpret_cast<const unsigned char*>(content.data()), content.size(), digest, &size);
  return content + '.' + ToBase64Url({reinterpret_cast<const char*>(digest), size});
}

void CheckSignedJwt(const server::Jwt& jwt, std::string_view header, std::string_view body) {
  const std::string token = SignedJwt(header, body);
  const StatusOr<server::Jwt::Claims> claims = jwt.Check(token, kJwtNow);
  if (!claims.ok()) {
    Require(claims.status() == ErrInvalidAuthToken(), "a client is not told to log in again");
    return;
  }
  const nlohmann::json fields = nlohmann::json::parse(header);
  Require(fields.at("alg") == "HS256" && !fields.contains("crit"), "a wrong header is accepted");
  const nlohmann::json given = nlohmann::json::parse(body);
  Require(!claims->user.empty() && given.at("username").get<std::string>() == claims->user,
          "a token stands for another user");
  Require(
      given.at("exp").get<double>() > kJwtNowSeconds && given.value("nbf", 0.0) <= kJwtNowSeconds,
      "a token is accepted outside its time");
  Require(!jwt.Check(token, claims->expiry).ok(), "a remembered token does not expire");
  Require(!jwt.Check(token + "=", kJwtNow).ok(), "a token has a second spelling");
  const auto again = jwt.Check(jwt.Make(*claims, kJwtNow).value(), kJwtNow);
  Require(again.ok() && again->user == claims->user && again->revision == claims->revision,
          "claims change on their way through a token");
}

}  // namespace

FUZZ_TARGET(jwt) {
  static const auto with_secret = OpenJwt("HS256", kJwtSecret);
  static const auto with_curve = OpenJwt("ES256", NewCurveKey());
  // The curve's key is new in each run, so no input can hold a signature by it.
  static const std::string good = with_curve->Make({"root", 1}, kJwtNow).value();
  Require(with_curve->Check(good, kJwtNow).ok(), "a good token is refused");
  const std::string forged = good.substr(0, good.rfind('.') + 1) + ToBase64Url(input);
  for (const std::string& token : {std::string(input), forged}) {
    Require(with_curve->Check(token, kJwtNow).status() == ErrInvalidAuthToken(),
            "a token is accepted without the key's signature");
  }
  const std::string_view header = TakeUntil("\n", &input);
  CheckSignedJwt(*with_secret, header, input);
}

}  // namespace raftkv::fuzz
