// Writes a client's address as members know it, so that a limit on it applies however it was typed.
#pragma once

#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <optional>
#include <string>

namespace raftkv {

// Returns nothing unless `text` is an IP address without a port, or "unix".
inline std::optional<std::string> CanonicalHost(const std::string& text) {
  if (text == "unix") return text;
  const bool has_brackets = text.size() > 2 && text.front() == '[' && text.back() == ']';
  const std::string bare = has_brackets ? text.substr(1, text.size() - 2) : text;
  const size_t zone = std::min(bare.find('%'), bare.size());
  std::array<char, INET6_ADDRSTRLEN> written{};
  in6_addr bytes{};
  if (inet_pton(AF_INET, bare.c_str(), &bytes) == 1) return bare;
  if (inet_pton(AF_INET6, bare.substr(0, zone).c_str(), &bytes) != 1) return std::nullopt;
  if (IN6_IS_ADDR_V4MAPPED(&bytes))
    return inet_ntop(AF_INET, &bytes.s6_addr[12], written.data(), written.size());
  const std::string address = inet_ntop(AF_INET6, &bytes, written.data(), written.size());
  return "[" + address + bare.substr(zone) + "]";
}

}  // namespace raftkv
