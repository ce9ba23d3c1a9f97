#include "rpc/connect.h"

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

namespace raftkv::rpc {
namespace {

constexpr auto kSilenceMax = std::chrono::seconds(5);

std::vector<Address> GetAddresses(const std::string& host, uint16_t port, int flags) {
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

std::vector<Address> ParseAddress(const Url& url) {
  if (!url.is_unix()) return GetAddresses(url.host, url.port, AI_NUMERICHOST);
  Address address{};
  auto* const name = reinterpret_cast<sockaddr_un*>(&address.bytes);
  name->sun_family = AF_UNIX;
  url.socket_path.copy(name->sun_path, sizeof(name->sun_path) - 1);
  address.size = sizeof(*name);
  return {address};
}

std::vector<Address> LookUp(const Url& url) {
  std::vector<Address> addresses = ParseAddress(url);
  if (addresses.empty()) addresses = GetAddresses(url.host, url.port, AI_ADDRCONFIG);
  // On a machine without a network, that flag hides even localhost.
  return addresses.empty() ? GetAddresses(url.host, url.port, 0) : addresses;
}

int BeginConnect(const Address& address) {
  const int fd = socket(address.bytes.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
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

std::string ToString(const Address& address) {
  if (address.bytes.ss_family == AF_UNIX) return "unix";
  char host[NI_MAXHOST];
  char port[NI_MAXSERV];
  if (getnameinfo(reinterpret_cast<const sockaddr*>(&address.bytes), address.size, host,
                  sizeof(host), port, sizeof(port), NI_NUMERICHOST | NI_NUMERICSERV) != 0) {
    return "";
  }
  const bool is_v6 = address.bytes.ss_family == AF_INET6;
  return (is_v6 ? "[" + std::string(host) + "]" : std::string(host)) + ":" + port;
}

std::string AddressOf(int socket) {
  Address address{.size = sizeof(sockaddr_storage)};
  const int failed =
      getpeername(socket, reinterpret_cast<sockaddr*>(&address.bytes), &address.size);
  return failed != 0 ? "" : ToString(address);
}

std::string SocketError(int socket) {
  int error = 0;
  socklen_t size = sizeof(error);
  getsockopt(socket, SOL_SOCKET, SO_ERROR, &error, &size);
  return error == 0 ? "" : std::strerror(error);
}

}  // namespace raftkv::rpc
