#include "common/formats/hex.h"

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>

#include <algorithm>

namespace raftkv {

std::string Hex(std::string_view bytes) {
  return absl::BytesToHexString({bytes.data(), bytes.size()});
}

std::optional<std::string> FromHex(std::string_view digits) {
  // Debian 12's Abseil does not check its input.
  if (digits.size() % 2 != 0 || !std::ranges::all_of(digits, absl::ascii_isxdigit)) {
    return std::nullopt;
  }
  return absl::HexStringToBytes({digits.data(), digits.size()});
}

}  // namespace raftkv
