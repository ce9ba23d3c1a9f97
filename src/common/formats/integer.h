// Reads integers strictly, for all programs.
#pragma once

#include <charconv>
#include <optional>
#include <string_view>

namespace raftkv {

// Returns nothing unless all of `text` is a number that fits. Unlike Abseil, it takes no spaces, no
// plus and no "0x".
template <typename Integer>
std::optional<Integer> ParseInteger(std::string_view text, int base = 10) {
  Integer number = 0;
  const char* const last = text.data() + text.size();
  const auto [end, error] = std::from_chars(text.data(), last, number, base);
  if (error != std::errc() || end != last) return std::nullopt;
  return number;
}

}  // namespace raftkv
