#include "server/auth/password.h"

#include <absl/strings/ascii.h>
#include <crypt.h>
#include <openssl/crypto.h>
#include <openssl/rand.h>

#include <memory>
#include <string_view>

#include "common/formats/base64.h"

namespace raftkv::server {
namespace {

constexpr size_t kPasswordBytesMax = 72;

// Returns an empty string if `setting` is neither a salt nor a hash.
std::string Crypt(const std::string& password, const char* setting) {
  const auto scratch = std::make_unique<crypt_data>();  // 32 KiB: too much for some stacks
  const char* hash = crypt_rn(password.c_str(), setting, scratch.get(), sizeof(crypt_data));
  std::string result = hash == nullptr ? "" : hash;
  OPENSSL_cleanse(scratch.get(), sizeof(crypt_data));
  return result;
}

// A hash is "$2a$", "$2b$" or "$2y$", two digits for the cost, "$", 22 characters of salt and 31 of
// digest.
bool IsBcryptHash(std::string_view hash) {
  constexpr std::string_view kAlphabet =
      "./ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
  constexpr size_t kSaltBegin = 7;
  constexpr size_t kSaltEnd = 29;
  constexpr size_t kSize = 60;
  if (hash.size() != kSize || hash.find_first_not_of(kAlphabet, kSaltBegin) != hash.npos) {
    return false;
  }
  const std::string_view version = hash.substr(0, 4);
  if (version != "$2a$" && version != "$2b$" && version != "$2y$") return false;
  if (!absl::ascii_isdigit(hash[4]) || !absl::ascii_isdigit(hash[5]) || hash[6] != '$') {
    return false;
  }
  const int cost = (hash[4] - '0') * 10 + (hash[5] - '0');
  // The unused bits at the ends of salt and digest must be 0, or IsPassword would never match.
  return cost >= kBcryptCostMin && cost <= kBcryptCostMax &&
         kAlphabet.find(hash[kSaltEnd - 1]) % 16 == 0 && kAlphabet.find(hash.back()) % 4 == 0;
}

}  // namespace

StatusOr<std::string> DecodePasswordHash(const std::string& base64) {
  std::string hash = FromBase64(base64).value_or("");
  absl::StripTrailingAsciiWhitespace(&hash);  // as left by `echo HASH | base64`
  if (IsBcryptHash(hash)) return hash;
  return InvalidArgument("raftkv: hashedPassword must be a bcrypt hash, encoded in base64");
}

bool WouldBeCut(const std::string& password) {
  return password.size() > kPasswordBytesMax || password.find('\0') != std::string::npos;
}

StatusOr<std::string> HashPassword(const std::string& password, int cost) {
  if (WouldBeCut(password)) {
    return InvalidArgument("raftkv: a password can have at most 72 bytes, and no zero byte");
  }
  char random[16];
  char setting[CRYPT_GENSALT_OUTPUT_SIZE];
  if (RAND_bytes(reinterpret_cast<unsigned char*>(random), sizeof(random)) != 1 ||
      crypt_gensalt_rn("$2b$", static_cast<unsigned long>(cost), random, sizeof(random),  // NOLINT
                       setting, sizeof(setting)) == nullptr) {
    return Status(Code::kInternal, "raftkv: can't make a salt for the password");
  }
  std::string hash = Crypt(password, setting);
  if (hash.empty()) return Status(Code::kInternal, "raftkv: can't hash the password");
  return hash;
}

bool IsPassword(const std::string& password, const std::string& hash) {
  // etcd writes "$2a$". Its older versions accept longer passwords, and ignore their ends.
  if (password.size() > kPasswordBytesMax && hash.starts_with("$2a$")) {
    return IsPassword(password.substr(0, kPasswordBytesMax), hash);
  }
  const std::string own = Crypt(password, hash.c_str());
  return !WouldBeCut(password) && own.size() == hash.size() && !own.empty() &&
         CRYPTO_memcmp(own.data(), hash.data(), own.size()) == 0;
}

}  // namespace raftkv::server
