#include "store/snapshot/sha256.h"

#include <openssl/evp.h>

#include "common/check.h"

namespace raftkv::store {

// OpenSSL's calls fail only without memory, or without SHA-256 in the library.
Sha256::Context Sha256::NewContext() {
  Context context(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  RAFTKV_CHECK(context != nullptr, "no memory for a digest");
  return context;
}

Sha256::Sha256() : context_(NewContext()) {
  RAFTKV_CHECK(EVP_DigestInit_ex(context_.get(), EVP_sha256(), nullptr) == 1, "SHA-256: init");
}

void Sha256::Update(std::string_view bytes) {
  RAFTKV_CHECK(EVP_DigestUpdate(context_.get(), bytes.data(), bytes.size()) == 1,
               "SHA-256: update");
}

std::string Sha256::Digest(std::string_view more) const {
  const Context copy = NewContext();
  std::string digest(kSha256Bytes, '\0');
  RAFTKV_CHECK(EVP_MD_CTX_copy_ex(copy.get(), context_.get()) == 1 &&
                   EVP_DigestUpdate(copy.get(), more.data(), more.size()) == 1 &&
                   EVP_DigestFinal_ex(copy.get(), reinterpret_cast<unsigned char*>(digest.data()),
                                      nullptr) == 1,
               "SHA-256: final");
  return digest;
}

}  // namespace raftkv::store
