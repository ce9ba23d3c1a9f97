// Encodes and decodes base64 (RFC 4648), for all programs.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace raftkv {

// Encodes with the standard alphabet and with padding, as JSON has it.
std::string ToBase64(std::string_view bytes);
// Decodes either alphabet, with or without padding. Skips white space, because the base64 program
// breaks its lines.
std::optional<std::string> FromBase64(std::string_view text);

// Encodes with the URL-safe alphabet and without padding, for tokens.
std::string ToBase64Url(std::string_view bytes);
// Decodes a token. Returns nothing for an empty text, and for one that ToBase64Url would never
// return, so that nobody can make a second spelling of a token.
std::optional<std::string> FromBase64Url(std::string_view text);

}  // namespace raftkv
