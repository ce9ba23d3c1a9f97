// Signs text with a secret key.
#pragma once

#include <string>
#include <string_view>

namespace raftkv::server {

// Returns the 32 bytes of HMAC-SHA256 (RFC 2104). Compare them with CRYPTO_memcmp.
std::string HmacSha256(const std::string& key, std::string_view text);

}  // namespace raftkv::server
