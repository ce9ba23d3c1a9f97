// Opens connections to servers.
#pragma once

#include <sys/socket.h>

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "common/url.h"

namespace raftkv::rpc {

struct Address {
  sockaddr_storage bytes;
  socklen_t size;
};

// Returns the address of a URL with an IP address or a socket's path, and nothing for a name. Does
// not block.
std::vector<Address> ParseAddress(const Url& url);
// Returns the addresses of any URL, or nothing. Blocks for as long as name servers take.
std::vector<Address> LookUp(const Url& url);

// Begins to connect, and returns a non-blocking socket that the caller owns. On failure, returns -1
// and sets errno. The socket is ready to write once it is connected. It fails after a few seconds
// if there is no connection, or if the other machine stops confirming what it receives.
int BeginConnect(const Address& address);
// Makes the system close a connection whose other machine gives no sign of life for `longest`.
void NoticeSilence(int socket, std::chrono::seconds longest);
// Returns an address with its port, such as "127.0.0.1:50712", or "unix" for a Unix socket.
std::string ToString(const Address& address);
// Returns that text for the other side of a connection, or "".
std::string AddressOf(int socket);
// Returns why a socket has failed, such as "Connection refused", or "" if it has not.
std::string SocketError(int socket);

}  // namespace raftkv::rpc
