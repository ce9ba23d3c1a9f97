#include "server/net/listening.h"

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <string>

#include "rpc/connect.h"

namespace raftkv::server {
namespace {

// Returns a socket that listens at `address`, or -1 and errno.
int ListenAtAddress(const sockaddr* address, socklen_t size) {
  const int fd = socket(address->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return -1;
  const int yes = 1;
  const int no = 0;
  setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof(yes));
  // Accepted connections inherit it.
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof(yes));
  // "::" stands for all addresses, those of IPv4 too.
  if (address->sa_family == AF_INET6) setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &no, sizeof(no));
  if (bind(fd, address, size) == 0 && listen(fd, SOMAXCONN) == 0) return fd;
  const int error = errno;
  close(fd);
  errno = error;
  return -1;
}

Status CannotListen(const Url& url, const std::string& reason) {
  const std::string cause = url.is_unix()
                                ? "the path is in use or its folder can't be written"
                                : "the port is in use or the address is not this machine's";
  return {Code::kUnavailable, "can't listen on " + url.HostPort() + ": " + cause +
                                  "; stop what uses it or choose another URL (" + reason + ")"};
}

// Returns whether the file is a socket that a process has left behind.
bool IsAbandoned(const std::string& path, const rpc::Address& address) {
  struct stat file{};
  if (lstat(path.c_str(), &file) != 0 || !S_ISSOCK(file.st_mode)) return false;
  const int connection = rpc::BeginConnect(address);
  if (connection < 0) return errno == ECONNREFUSED;
  close(connection);
  return false;
}

StatusOr<std::vector<int>> ListenAtPath(const Url& url) {
  const rpc::Address address = rpc::ParseAddress(url).front();
  if (IsAbandoned(url.socket_path, address)) unlink(url.socket_path.c_str());
  const int fd = ListenAtAddress(reinterpret_cast<const sockaddr*>(&address.bytes), address.size);
  if (fd < 0) return CannotListen(url, std::strerror(errno));
  return std::vector<int>{fd};
}

}  // namespace

StatusOr<std::vector<int>> ListenAt(const Url& url) {
  if (url.is_unix()) return ListenAtPath(url);
  // As gRPC has it, and etcd: both mean all of the machine's addresses.
  const bool everywhere = url.host == "0.0.0.0" || url.host == "::";
  if (everywhere) {
    sockaddr_in6 any{};
    any.sin6_family = AF_INET6;
    any.sin6_port = htons(url.port);
    const int fd = ListenAtAddress(reinterpret_cast<sockaddr*>(&any), sizeof(any));
    if (fd >= 0) return std::vector<int>{fd};
    if (errno == EADDRINUSE) return CannotListen(url, std::strerror(errno));
    // There is no IPv6 here.
  }
  addrinfo hints{};
  hints.ai_family = everywhere ? AF_INET : AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_PASSIVE;
  addrinfo* found = nullptr;
  const int error = getaddrinfo(everywhere ? "0.0.0.0" : url.host.c_str(),
                                std::to_string(url.port).c_str(), &hints, &found);
  if (error != 0) return CannotListen(url, gai_strerror(error));
  // A name may stand for several addresses, some of which this machine does not have ("localhost"
  // without IPv6): one is enough. But what another process has is a reason to refuse.
  std::vector<int> sockets;
  int reason = 0;
  for (const addrinfo* at = found; at != nullptr && reason != EADDRINUSE; at = at->ai_next) {
    const int fd = ListenAtAddress(at->ai_addr, at->ai_addrlen);
    if (fd < 0) {
      reason = errno;
    } else {
      sockets.push_back(fd);
    }
  }
  freeaddrinfo(found);
  if (!sockets.empty() && reason != EADDRINUSE) return sockets;
  for (const int fd : sockets) close(fd);
  return CannotListen(url, std::strerror(reason));
}

int PortOf(int listener) {
  sockaddr_storage address{};
  socklen_t size = sizeof(address);
  getsockname(listener, reinterpret_cast<sockaddr*>(&address), &size);
  if (address.ss_family == AF_UNIX) return 0;
  return ntohs(address.ss_family == AF_INET6 ? reinterpret_cast<sockaddr_in6&>(address).sin6_port
                                             : reinterpret_cast<sockaddr_in&>(address).sin_port);
}

}  // namespace raftkv::server
