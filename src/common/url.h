// Parses the only kinds of URL used here: http://host:port and https://host:port.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/status.h"

namespace raftkv {

// A URL taken apart. Only scheme, host and port are allowed.
struct Url {
  std::string host;
  uint16_t port = 0;
  bool is_https = false;  // TLS is spoken there

  std::string HostPort() const;  // "127.0.0.1:2379", IPv6 in brackets
  std::string ToString() const;  // "http://127.0.0.1:2379"
  // Whether the host is an address such as 0.0.0.0 or [::]. A server that listens there is reached
  // at every address of its machine, but nobody else can connect to that address itself.
  bool IsUnspecified() const;
  // Returns whether only this machine can connect to the host.
  bool IsLoopback() const;
  bool operator==(const Url&) const = default;
};

StatusOr<Url> ParseUrl(const std::string& text);
// Like ParseUrl, for a URL to which others connect: it may not be unspecified.
StatusOr<Url> ParseReachableUrl(const std::string& text);

// Splits `text` at commas, and leaves out empty parts.
std::vector<std::string> SplitCommas(const std::string& text);

}  // namespace raftkv
