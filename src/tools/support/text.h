// Converts between bytes and the text that the tools print, for people and for JSON.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/formats/hex.h"

namespace raftkv::tools {

// Formats bytes as etcdctl --hex prints them: "\x61\x62".
std::string HexEscape(std::string_view bytes);

// Escapes bytes so that they fit on one line and no two byte strings look the same. Keeps printable
// ASCII, doubles a backslash, uses \n, \r and \t, and writes every other byte as \xNN.
std::string EscapeText(std::string_view bytes);
// Works like EscapeText, and puts the result in quotes.
std::string QuoteText(std::string_view bytes);

// Formats the id of a member or a cluster in hexadecimal without leading zeros, as etcd's tools
// print it.
std::string IdText(uint64_t id);

// Formats a size as etcdctl does, such as "20 kB": in powers of 1000, with one decimal below 10.
std::string HumanBytes(uint64_t bytes);

// Parses a duration, as ParseDuration does, into milliseconds. A bare number means
// seconds. Returns nothing for any other text, or if the duration is not positive.
std::optional<uint64_t> ParseDurationMs(const std::string& text);

}  // namespace raftkv::tools
