// Encodes and decodes hexadecimal, for all programs.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace raftkv {

// Encodes each byte as two lower-case hex digits.
std::string Hex(std::string_view bytes);
// Decodes hex digits of either case. Returns nothing for an odd number of digits or for any other
// character.
std::optional<std::string> FromHex(std::string_view digits);

}  // namespace raftkv
