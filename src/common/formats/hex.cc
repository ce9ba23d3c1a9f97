#include "common/formats/hex.h"

#include <absl/strings/escaping.h>
#include <openssl/crypto.h>
#include <openssl/err.h>

namespace raftkv {

std::string Hex(std::string_view bytes) {
  return absl::BytesToHexString({bytes.data(), bytes.size()});
}

std::optional<std::string> FromHex(std::string_view digits) {
  // Abseil's decoder has another form in each of Debian's releases.
  std::string bytes(digits.size() / 2, '\0');
  size_t size = 0;
  const int is_hex = OPENSSL_hexstr2buf_ex(reinterpret_cast<unsigned char*>(bytes.data()),
                                           bytes.size(), &size, std::string(digits).c_str(), '\0');
  ERR_clear_error();  // a later call of TLS on this thread would take the error for its own
  if (is_hex != 1 || 2 * size != digits.size()) return std::nullopt;
  return bytes;
}

}  // namespace raftkv
