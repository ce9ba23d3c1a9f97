#pragma once

#include <string_view>

namespace raftkv {

// Returns whether `bytes` are well-formed UTF-8 (RFC 3629: no overlong forms, no surrogates).
// Protobuf's strings must be UTF-8: it writes other strings, but refuses to read them.
bool IsUtf8(std::string_view bytes);

}  // namespace raftkv
