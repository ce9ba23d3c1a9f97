#include "server/auth/password.h"

#include <crypt.h>
#include <openssl/crypto.h>
#include <openssl/rand.h>

#include <memory>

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

}  // namespace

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
  const std::string own = Crypt(password, hash.c_str());
  return !WouldBeCut(password) && own.size() == hash.size() && !own.empty() &&
         CRYPTO_memcmp(own.data(), hash.data(), own.size()) == 0;
}

}  // namespace raftkv::server
