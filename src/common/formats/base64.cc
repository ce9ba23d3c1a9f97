#include "common/formats/base64.h"

#include <absl/strings/escaping.h>

namespace raftkv {

std::string ToBase64(std::string_view bytes) {
  return absl::Base64Escape({bytes.data(), bytes.size()});
}

std::optional<std::string> FromBase64(std::string_view text) {
  // Abseil would take a NUL for the end of the text.
  if (text.contains('\0')) return std::nullopt;
  const absl::string_view input(text.data(), text.size());
  std::string bytes;
  if (absl::Base64Unescape(input, &bytes) || absl::WebSafeBase64Unescape(input, &bytes)) {
    return bytes;
  }
  return std::nullopt;
}

std::string ToBase64Url(std::string_view bytes) {
  return absl::WebSafeBase64Escape({bytes.data(), bytes.size()});
}

std::optional<std::string> FromBase64Url(std::string_view text) {
  std::string bytes;
  const bool is_valid = absl::WebSafeBase64Unescape({text.data(), text.size()}, &bytes);
  if (text.empty() || !is_valid || ToBase64Url(bytes) != text) return std::nullopt;
  return bytes;
}

}  // namespace raftkv
