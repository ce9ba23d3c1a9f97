#pragma once

#include <string>
#include <string_view>

namespace raftkv {

// Returns whether `bytes` are well-formed UTF-8 (RFC 3629: no overlong forms, no surrogates).
// Protobuf's strings must be UTF-8: it writes other strings, but refuses to read them.
bool IsUtf8(std::string_view bytes);

// A path may be any bytes, but a client can't read a message with a string that is not UTF-8.
inline std::string AsProtoText(const std::string& text) {
  return IsUtf8(text) ? text : "(not UTF-8)";
}

}  // namespace raftkv
