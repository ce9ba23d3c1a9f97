#include "server/auth/jwt.h"

#include <openssl/bn.h>
#include <openssl/crypto.h>
#include <openssl/ec.h>
#include <openssl/ecdsa.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>

#include <algorithm>
#include <cmath>
#include <fstream>
#include <nlohmann/json.hpp>
#include <optional>
#include <sstream>
#include <utility>
#include <vector>

#include "common/etcd_errors.h"
#include "common/formats/base64.h"
#include "common/formats/saved_text.h"
#include "common/log.h"
#include "tls/certificate.h"
#include "tls/pem.h"

namespace raftkv::server {

// How tokens are signed.
struct JwtMethod {
  std::string name;  // as in a token's header
  int type = 0;      // of the key, as OpenSSL numbers them
  const EVP_MD* digest = nullptr;
  bool is_pss = false;
  int ec_bytes = 0;  // the size of each of the two numbers in a signature
};

namespace {

using nlohmann::json;

constexpr double kRevisionsEnd = 0x1p64;  // a larger number is no revision, and has no uint64_t
constexpr size_t kKnownTokensMax = 10'000;
// How far the clock of a program that issues tokens may be ahead of this member's.
constexpr auto kIssuerClockLead = std::chrono::minutes(1);

StatusOr<std::string> ReadKeyFile(const std::string& path) {
  const std::ifstream file(path, std::ios::binary);
  // Unlike a stream iterator, this does not throw if `path` is a directory. An empty file fails too.
  std::ostringstream text;
  if (text << file.rdbuf()) return text.str();
  return InvalidArgument("--auth-token: can't read the key file " + path);
}

// RFC 7518, section 3.1, and RFC 8037. ES512 has numbers of 521 bits.
std::optional<JwtMethod> FindMethodOfJwt(const std::string& name) {
  if (name == "EdDSA") return JwtMethod{name, EVP_PKEY_ED25519};
  if (name.size() != 5) return std::nullopt;
  const std::string family = name.substr(0, 2);
  const std::string bits = name.substr(2);
  JwtMethod method{name};
  if (bits == "256") {
    method.digest = EVP_sha256();
  } else if (bits == "384") {
    method.digest = EVP_sha384();
  } else if (bits == "512") {
    method.digest = EVP_sha512();
  } else {
    return std::nullopt;
  }
  if (family == "HS") {
    method.type = EVP_PKEY_HMAC;
  } else if (family == "RS" || family == "PS") {
    method.type = EVP_PKEY_RSA;
    method.is_pss = family == "PS";
  } else if (family == "ES") {
    method.type = EVP_PKEY_EC;
    method.ec_bytes = bits == "512" ? 66 : std::stoi(bits) / 8;
  } else {
    return std::nullopt;
  }
  return method;
}

const unsigned char* Bytes(std::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

// Reads a public key, or takes it from a certificate as etcd does. Returns null if there is none.
tls::KeyPtr ParsePublicKey(const std::string& pem) {
  const auto no_password = [](char*, int, int, void*) { return 0; };
  tls::KeyPtr key(PEM_read_bio_PUBKEY(tls::ReadFrom(pem).get(), nullptr, no_password, nullptr));
  if (key != nullptr) return key;
  const StatusOr<std::vector<tls::X509Ptr>> chain = tls::ParseCertificates(pem);
  return tls::KeyPtr(chain.ok() ? X509_get_pubkey(chain->front().get()) : nullptr);
}

// Converts the seconds since 1970 in a claim to a time.
Jwt::Clock::time_point TimeOfClaim(double seconds) {
  constexpr double kFarAway = 4e9;  // a clock can't count to more, and this is the year 2096
  return Jwt::Clock::time_point(
      std::chrono::seconds(static_cast<int64_t>(std::clamp(seconds, 0.0, kFarAway))));
}

}  // namespace

// The keys, and how they sign.
class Jwt::Key {
 public:
  static StatusOr<std::unique_ptr<Key>> Open(const JwtOptions& options) {
    const std::optional<JwtMethod> method = FindMethodOfJwt(options.sign_method);
    if (!method) {
      return InvalidArgument("--auth-token: sign-method '" + options.sign_method +
                             "' is not one of RS, PS, ES or HS with 256, 384 or 512, or EdDSA");
    }
    auto key = std::make_unique<Key>();
    key->method_ = *method;
    if (method->type == EVP_PKEY_HMAC) {
      if (options.private_key_file.empty()) {
        return InvalidArgument("--auth-token: " + method->name + " needs priv-key, the secret");
      }
      RAFTKV_ASSIGN_OR_RETURN(key->secret_, ReadKeyFile(options.private_key_file));
      if (!options.public_key_file.empty() && options.public_key_file != options.private_key_file) {
        LogWarning("--auth-token: pub-key is not used, because {} checks tokens with priv-key",
                   method->name);
      }
      return key;
    }
    if (!options.private_key_file.empty()) {
      RAFTKV_ASSIGN_OR_RETURN(key->private_, ReadPem(options.private_key_file, *method, true));
    }
    if (!options.public_key_file.empty()) {
      RAFTKV_ASSIGN_OR_RETURN(key->public_, ReadPem(options.public_key_file, *method, false));
    }
    if (key->private_ == nullptr && key->public_ == nullptr) {
      return InvalidArgument("--auth-token: jwt needs priv-key or pub-key, a file in PEM");
    }
    // The member would refuse every token that it issues.
    if (key->private_ != nullptr && key->public_ != nullptr &&
        EVP_PKEY_eq(key->private_.get(), key->public_.get()) != 1) {
      return InvalidArgument("--auth-token: pub-key " + options.public_key_file +
                             " does not match priv-key " + options.private_key_file +
                             "; give the two keys of one pair, or priv-key alone");
    }
    return key;
  }

  const std::string& method() const { return method_.name; }
  bool can_sign() const { return private_ != nullptr || !secret_.empty(); }

  std::string Sign(std::string_view content) const {
    if (!secret_.empty()) return Mac(content);
    const std::unique_ptr<EVP_MD_CTX, tls::Freer<EVP_MD_CTX, EVP_MD_CTX_free>> context(
        EVP_MD_CTX_new());
    EVP_PKEY_CTX* details = nullptr;
    size_t size = 0;
    if (EVP_DigestSignInit(context.get(), &details, method_.digest, nullptr, private_.get()) != 1 ||
        !Configure(details, RSA_PSS_SALTLEN_DIGEST) ||
        EVP_DigestSign(context.get(), nullptr, &size, Bytes(content), content.size()) != 1) {
      return "";
    }
    std::string signature(size, '\0');
    if (EVP_DigestSign(context.get(), reinterpret_cast<unsigned char*>(signature.data()), &size,
                       Bytes(content), content.size()) != 1) {
      return "";
    }
    signature.resize(size);
    return method_.ec_bytes > 0 ? ToRaw(signature) : signature;
  }

  bool IsSignatureOf(const std::string& signature, std::string_view content) const {
    if (!secret_.empty()) {
      const std::string own = Mac(content);
      return own.size() == signature.size() &&
             CRYPTO_memcmp(own.data(), signature.data(), own.size()) == 0;
    }
    const std::string bytes = method_.ec_bytes > 0 ? FromRaw(signature) : signature;
    const std::unique_ptr<EVP_MD_CTX, tls::Freer<EVP_MD_CTX, EVP_MD_CTX_free>> context(
        EVP_MD_CTX_new());
    EVP_PKEY_CTX* details = nullptr;
    EVP_PKEY* key = public_ != nullptr ? public_.get() : private_.get();
    // Any length of salt is accepted, as in etcd: some libraries sign with the longest.
    return EVP_DigestVerifyInit(context.get(), &details, method_.digest, nullptr, key) == 1 &&
           Configure(details, RSA_PSS_SALTLEN_AUTO) &&
           EVP_DigestVerify(context.get(), Bytes(bytes), bytes.size(), Bytes(content),
                            content.size()) == 1;
  }

 private:
  static StatusOr<tls::KeyPtr> ReadPem(const std::string& path, const JwtMethod& method,
                                       bool is_private) {
    RAFTKV_ASSIGN_OR_RETURN(const std::string saved, ReadKeyFile(path));
    const std::string text = NormalizeText(saved);
    const tls::BioPtr in(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
    const auto no_password = [](char*, int, int, void*) { return 0; };
    tls::KeyPtr key(is_private ? PEM_read_bio_PrivateKey(in.get(), nullptr, no_password, nullptr)
                               : ParsePublicKey(text).release());
    const bool fits =
        key != nullptr && EVP_PKEY_base_id(key.get()) == method.type &&
        (method.ec_bytes == 0 || (EVP_PKEY_bits(key.get()) + 7) / 8 == method.ec_bytes);
    if (fits) return key;
    return InvalidArgument("--auth-token: " + path + " is no " +
                           (is_private ? "private key" : "public key or certificate") +
                           " in PEM for " + method.name);
  }

  bool Configure(EVP_PKEY_CTX* details, int salt_length) const {
    return !method_.is_pss || (EVP_PKEY_CTX_set_rsa_padding(details, RSA_PKCS1_PSS_PADDING) == 1 &&
                               EVP_PKEY_CTX_set_rsa_pss_saltlen(details, salt_length) == 1);
  }

  std::string Mac(std::string_view content) const {
    unsigned char digest[EVP_MAX_MD_SIZE];
    unsigned int size = 0;
    HMAC(method_.digest, secret_.data(), static_cast<int>(secret_.size()), Bytes(content),
         content.size(), digest, &size);
    return {reinterpret_cast<const char*>(digest), size};
  }

  // OpenSSL encodes the two numbers of a signature in ASN.1; in tokens, one simply follows the
  // other.
  std::string ToRaw(const std::string& encoded) const {
    const unsigned char* in = Bytes(encoded);
    const std::unique_ptr<ECDSA_SIG, tls::Freer<ECDSA_SIG, ECDSA_SIG_free>> signature(
        d2i_ECDSA_SIG(nullptr, &in, static_cast<long>(encoded.size())));  // NOLINT
    std::string raw(2 * static_cast<size_t>(method_.ec_bytes), '\0');
    auto* out = reinterpret_cast<unsigned char*>(raw.data());
    if (signature == nullptr ||
        BN_bn2binpad(ECDSA_SIG_get0_r(signature.get()), out, method_.ec_bytes) < 0 ||
        BN_bn2binpad(ECDSA_SIG_get0_s(signature.get()), out + method_.ec_bytes, method_.ec_bytes) <
            0) {
      return "";
    }
    return raw;
  }
  std::string FromRaw(const std::string& raw) const {
    if (raw.size() != 2 * static_cast<size_t>(method_.ec_bytes)) return "";
    const std::unique_ptr<ECDSA_SIG, tls::Freer<ECDSA_SIG, ECDSA_SIG_free>> signature(
        ECDSA_SIG_new());
    BIGNUM* r = BN_bin2bn(Bytes(raw), method_.ec_bytes, nullptr);
    BIGNUM* s = BN_bin2bn(Bytes(raw) + method_.ec_bytes, method_.ec_bytes, nullptr);
    ECDSA_SIG_set0(signature.get(), r, s);  // which owns them now
    unsigned char* out = nullptr;
    const int size = i2d_ECDSA_SIG(signature.get(), &out);
    if (size <= 0) return "";
    std::string encoded(reinterpret_cast<const char*>(out), static_cast<size_t>(size));
    OPENSSL_free(out);
    return encoded;
  }

  JwtMethod method_;
  std::string secret_;
  tls::KeyPtr private_;
  tls::KeyPtr public_;
};

Jwt::Jwt(const JwtOptions& options, std::unique_ptr<Key> key)
    : options_(options), key_(std::move(key)) {}
Jwt::~Jwt() = default;

StatusOr<std::unique_ptr<Jwt>> Jwt::Open(const JwtOptions& options) {
  RAFTKV_ASSIGN_OR_RETURN(std::unique_ptr<Key> key, Key::Open(options));
  return std::unique_ptr<Jwt>(new Jwt(options, std::move(key)));
}

StatusOr<std::string> Jwt::Make(const Claims& claims, Clock::time_point now) const {
  if (!key_->can_sign()) {
    return Status(
        Code::kFailedPrecondition,
        "raftkv: this member has no private key to sign tokens with; log in on another member");
  }
  const json header{{"alg", key_->method()}, {"typ", "JWT"}};
  const json body{{"username", claims.user},
                  {"revision", claims.revision},
                  {"exp", Clock::to_time_t(now) + options_.ttl.count()}};
  const std::string content = ToBase64Url(header.dump()) + '.' + ToBase64Url(body.dump());
  const std::string signature = key_->Sign(content);
  if (signature.empty()) return Status(Code::kInternal, "raftkv: can't sign a token");
  return content + '.' + ToBase64Url(signature);
}

StatusOr<Jwt::Claims> Jwt::Check(const std::string& token, Clock::time_point now) const {
  {
    std::lock_guard lock(mutex_);
    if (const auto it = known_.find(token); it != known_.end()) {
      return it->second.IsValidAt(now) ? StatusOr<Claims>(it->second) : ErrInvalidAuthToken();
    }
  }
  RAFTKV_ASSIGN_OR_RETURN(const Claims claims, Open(token));
  if (!claims.IsValidAt(now)) return ErrInvalidAuthToken();
  std::lock_guard lock(mutex_);
  if (known_.size() >= kKnownTokensMax) known_.clear();
  known_.emplace(token, claims);
  return claims;
}

StatusOr<Jwt::Claims> Jwt::Open(const std::string& token) const {
  const size_t first = token.find('.');
  const size_t second = first == std::string::npos ? first : token.find('.', first + 1);
  if (second == std::string::npos) return ErrInvalidAuthToken();
  const auto header = FromBase64Url(token.substr(0, first));
  const auto body = FromBase64Url(token.substr(first + 1, second - first - 1));
  const auto signature = FromBase64Url(token.substr(second + 1));
  if (!header || !body || !signature) return ErrInvalidAuthToken();
  const auto parse = [](const std::string& text) {
    return json::parse(text, nullptr, /*allow_exceptions=*/false);
  };
  // A token must not choose how it is checked: "none" is a method too.
  const json fields = parse(*header);
  // No value is copied: copying deeply nested JSON could overflow the stack.
  if (!fields.contains("alg") || fields["alg"] != key_->method() ||
      !key_->IsSignatureOf(*signature, std::string_view(token).substr(0, second))) {
    return ErrInvalidAuthToken();
  }
  // It lists extensions that the receiver must understand, and we know none (RFC 7515, 4.1.11).
  if (fields.contains("crit")) return ErrInvalidAuthToken();
  json claims = parse(*body);
  if (!claims.is_object()) return ErrInvalidAuthToken();
  const json& user = claims["username"];
  const json& revision = claims["revision"];
  const json& expiry = claims["exp"];
  if (!user.is_string() || user.get<std::string>().empty() || !revision.is_number() ||
      revision.get<double>() < 0 || revision.get<double>() >= kRevisionsEnd ||
      !expiry.is_number() || expiry.get<double>() < 0) {
    return ErrInvalidAuthToken();
  }
  const json& not_before = *claims.emplace("nbf", 0).first;
  const json& issued = *claims.emplace("iat", 0).first;
  if (!not_before.is_number() || !issued.is_number()) return ErrInvalidAuthToken();
  return Claims{user.get<std::string>(), revision.get<uint64_t>(),
                TimeOfClaim(expiry.get<double>()),
                std::max(TimeOfClaim(std::ceil(not_before.get<double>())),
                         TimeOfClaim(issued.get<double>()) - kIssuerClockLead)};
}

}  // namespace raftkv::server
