// Parses the only kinds of URL used here: http://host:port and https://host:port, and unix://PATH
// and unixs://PATH for Unix sockets.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/status.h"

namespace raftkv {

// Holds the parts of a URL. Only scheme, host and port are allowed, or the path of a socket.
struct Url {
  // For a Unix socket, this is what its certificate must be valid for. As in etcd, that is the
  // file's name up to a colon, such as localhost in unixs://localhost:2379.
  std::string host;
  uint16_t port = 0;
  bool is_https = false;         // TLS is spoken there
  std::string socket_path = {};  // empty for TCP

  bool is_unix() const { return !socket_path.empty(); }
  // Returns e.g. "127.0.0.1:2379", with IPv6 in brackets, or a socket's path.
  std::string HostPort() const;
  std::string ToString() const;  // Returns e.g. "http://127.0.0.1:2379".
  // Returns whether the host is an address such as 0.0.0.0 or [::]. A server that listens there is
  // reached at every address of its machine, but nobody else can connect to that address itself.
  bool IsUnspecified() const;
  // Returns whether only this machine can connect to the host.
  bool IsLoopback() const;
  bool operator==(const Url&) const = default;
};

StatusOr<Url> ParseUrl(const std::string& text);
// Parses a URL at which a server listens. Its port may be 0, which lets the system choose one.
StatusOr<Url> ParseListenUrl(const std::string& text);
// Parses a URL to which others connect. Works like ParseUrl, but refuses an unspecified host (see
// Url::IsUnspecified).
StatusOr<Url> ParseReachableUrl(const std::string& text);

// Splits `text` at commas, trims the white space around each part, and leaves out empty parts.
std::vector<std::string> SplitCommas(const std::string& text);

}  // namespace raftkv
