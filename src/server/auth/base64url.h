// Encodes and decodes base64 with the URL-safe alphabet and without padding (RFC 4648, section 5),
// for tokens.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace raftkv::server {

// Encodes with the standard alphabet and with padding, for JSON.
std::string ToBase64(std::string_view bytes);

std::string ToBase64Url(std::string_view bytes);
// Decodes `text`. Returns nullopt for a text that ToBase64Url would never return.
std::optional<std::string> FromBase64Url(std::string_view text);

}  // namespace raftkv::server
