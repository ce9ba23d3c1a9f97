// Names who holds a share of something scarce: a client, and one of its connections.
#pragma once

#include <compare>
#include <cstdint>
#include <string_view>

namespace raftkv {

struct Holder {
  uint64_t client = 0;  // from ClientKey; 0: the member itself
  uint64_t connection = 0;

  auto operator<=>(const Holder&) const = default;
};

// Returns the host of an address such as "10.0.0.1:2379" or "[::1]:2379".
inline std::string_view WithoutPort(std::string_view address) {
  return address.substr(0, address.rfind(':'));
}

// Returns the key of a client, which is a user, else a certificate's name, else a host. `host` has no
// port. The key is the same at every member, and never 0.
inline uint64_t ClientKey(std::string_view user, std::string_view certificate,
                          std::string_view host) {
  // A certificate's name logs in as the user of that name, so the two are one client.
  const std::string_view name = user.empty() ? certificate : user;
  // This is FNV-1a, with another seed for hosts. Two clients whose keys collide only share a share.
  uint64_t key = 0xcbf29ce484222325U + (name.empty() ? 1 : 0);
  for (const char c : name.empty() ? host : name)
    key = (key ^ static_cast<uint8_t>(c)) * 0x100000001b3U;
  return key == 0 ? 1 : key;
}

}  // namespace raftkv
