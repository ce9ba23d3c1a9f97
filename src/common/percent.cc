#include "common/percent.h"

#include <absl/strings/ascii.h>
#include <fmt/core.h>

#include "common/formats/hex.h"

namespace raftkv {

std::optional<std::string> PercentDecode(std::string_view encoded) {
  std::string bytes;
  bytes.reserve(encoded.size());
  for (size_t i = 0; i < encoded.size(); ++i) {
    if (encoded[i] != '%') {
      bytes.push_back(encoded[i]);
      continue;
    }
    const std::optional<std::string> byte = FromHex(encoded.substr(i + 1, 2));
    if (!byte || byte->empty()) return std::nullopt;
    bytes += *byte;
    i += 2;
  }
  return bytes;
}

std::string PercentEncode(std::string_view bytes) {
  std::string encoded;
  for (const char c : bytes) {
    if (absl::ascii_isalnum(c) || std::string_view("-._~").contains(c)) {
      encoded.push_back(c);
    } else {
      encoded += fmt::format("%{:02X}", static_cast<unsigned char>(c));
    }
  }
  return encoded;
}

}  // namespace raftkv
