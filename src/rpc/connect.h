// Opens connections to servers.
#pragma once

#include <sys/socket.h>

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

namespace raftkv::rpc {

struct Address {
  sockaddr_storage bytes;
  socklen_t size;
};

// Parses `host` as an IP address. Returns nothing if it is a name. Does not block.
std::vector<Address> ParseAddress(const std::string& host, uint16_t port);
// Returns the addresses of a host name, or nothing. Blocks for as long as name servers take.
std::vector<Address> LookUpName(const std::string& host, uint16_t port);

// Begins to connect, and returns a non-blocking socket that the caller owns. On failure, returns -1
// and sets errno. The socket is ready to write once it is connected. It fails after a few seconds
// if there is no connection, or if the other machine stops confirming what it receives.
int BeginConnect(const Address& address);
// Makes the system close a connection whose other machine gives no sign of life for `longest`.
void NoticeSilence(int socket, std::chrono::seconds longest);
// Returns the address and port of the other side, such as "127.0.0.1:50712", or "".
std::string AddressOf(int socket);
// Returns why a socket has failed, such as "Connection refused", or "" if it has not.
std::string SocketError(int socket);

}  // namespace raftkv::rpc
