// Computes a SHA-256 piece by piece.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include <openssl/types.h>

namespace raftkv::store {

inline constexpr size_t kSha256Bytes = 32;

// This class is not thread-safe.
class Sha256 {
 public:
  Sha256();

  void Update(std::string_view bytes);
  // Returns the digest of everything so far and of `more`, as raw bytes. Does not change the object.
  std::string Digest(std::string_view more = {}) const;

 private:
  using Context = std::unique_ptr<EVP_MD_CTX, void (*)(EVP_MD_CTX*)>;
  static Context NewContext();

  Context context_;
};

}  // namespace raftkv::store
