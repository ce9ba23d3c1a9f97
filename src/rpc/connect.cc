#include "rpc/connect.h"

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

namespace raftkv::rpc {
namespace {

constexpr auto kSilenceMax = std::chrono::seconds(5);

std::vector<Address> LookUp(const std::string& host, uint16_t port, int flags) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = flags | AI_NUMERICSERV;
  addrinfo* found = nullptr;
  std::vector<Address> addresses;
  if (getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &found) != 0) {
    return addresses;
  }
  for (const addrinfo* at = found; at != nullptr; at = at->ai_next) {
    Address& address = addresses.emplace_back();
    std::memcpy(&address.bytes, at->ai_addr, at->ai_addrlen);
    address.size = at->ai_addrlen;
  }
  freeaddrinfo(found);
  return addresses;
}

void Set(int socket, int level, int option, int value) {
  setsockopt(socket, level, option, &value, sizeof(value));
}

}  // namespace

std::vector<Address> ParseAddress(const std::string& host, uint16_t port) {
  return LookUp(host, port, AI_NUMERICHOST);
}

std::vector<Address> LookUpName(const std::string& host, uint16_t port) {
  return LookUp(host, port, AI_ADDRCONFIG);
}

int BeginConnect(const Address& address) {
  const int fd =
      socket(address.bytes.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, IPPROTO_TCP);
  if (fd < 0) return -1;
  Set(fd, IPPROTO_TCP, TCP_NODELAY, 1);
  NoticeSilence(fd, kSilenceMax);
  if (connect(fd, reinterpret_cast<const sockaddr*>(&address.bytes), address.size) == 0 ||
      errno == EINPROGRESS) {
    return fd;
  }
  const int error = errno;
  close(fd);
  errno = error;
  return -1;
}

void NoticeSilence(int socket, std::chrono::seconds longest) {
  const int seconds = static_cast<int>(longest.count());
  Set(socket, IPPROTO_TCP, TCP_USER_TIMEOUT, seconds * 1000);
  Set(socket, SOL_SOCKET, SO_KEEPALIVE, 1);
  Set(socket, IPPROTO_TCP, TCP_KEEPIDLE, std::max(seconds / 2, 1));
  Set(socket, IPPROTO_TCP, TCP_KEEPINTVL, std::max(seconds / 4, 1));
}

std::string AddressOf(int socket) {
  sockaddr_storage address{};
  socklen_t size = sizeof(address);
  char host[NI_MAXHOST];
  char port[NI_MAXSERV];
  const bool is_known = getpeername(socket, reinterpret_cast<sockaddr*>(&address), &size) == 0 &&
                        getnameinfo(reinterpret_cast<sockaddr*>(&address), size, host, sizeof(host),
                                    port, sizeof(port), NI_NUMERICHOST | NI_NUMERICSERV) == 0;
  if (!is_known) return "";
  const bool is_v6 = address.ss_family == AF_INET6;
  return (is_v6 ? "[" + std::string(host) + "]" : std::string(host)) + ":" + port;
}

std::string SocketError(int socket) {
  int error = 0;
  socklen_t size = sizeof(error);
  getsockopt(socket, SOL_SOCKET, SO_ERROR, &error, &size);
  return error == 0 ? "" : std::strerror(error);
}

}  // namespace raftkv::rpc
