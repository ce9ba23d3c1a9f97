// Converts any bytes to and from percent-encoding (RFC 3986).
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace raftkv {

// Returns the bytes for which `encoded` stands, or nothing when a % is not followed by two hex
// digits. '+' stands for itself.
std::optional<std::string> PercentDecode(std::string_view encoded);

// Encodes every byte except letters, digits, '-', '.', '_' and '~'.
std::string PercentEncode(std::string_view bytes);

}  // namespace raftkv
