// Parses a TLS ClientHello (RFC 8446, 4.1.2), to find out which server a connection is for
// before its handshake. Uses no sockets and no threads.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace raftkv::server {

// The version numbers in TLS messages.
inline constexpr uint16_t kTls12 = 0x0303;
inline constexpr uint16_t kTls13 = 0x0304;

// The first byte of a TLS connection. No HTTP request begins with it.
inline constexpr uint8_t kTlsFirstByte = 0x16;

struct ClientHello {
  // The maximum length that is accepted. Long messages contain post-quantum keys (1,500 bytes), or
  // session tickets that include the client's certificates.
  static constexpr size_t kBytesMax = 16 << 10;

  enum class State {
    kIncomplete,  // more bytes are needed
    kWhole,
    kRefused,  // not a ClientHello, or too long
  };

  State state = State::kRefused;
  // The number of bytes that must have arrived before the next attempt. Set only if kIncomplete.
  size_t bytes_needed = 0;
  // The other fields are set only if kWhole.
  uint16_t newest_version = 0;         // the newest that the client supports
  std::vector<std::string> protocols;  // offered with ALPN, the preferred one first
};

// Parses `start`, the first bytes of a connection. The message may still be incomplete.
ClientHello ReadClientHello(std::string_view start);

}  // namespace raftkv::server
