// Loaded into a node (LD_PRELOAD) by raftkv-torture: the node's calls come from an address of its
// own, so that the proxy between the nodes (network.h) sees who calls.
//
//   RAFTKV_TORTURE_ADDRESS  an IPv4 address of the loopback network, 127.0.0.0/8
#include <arpa/inet.h>
#include <dlfcn.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <cstdlib>
#include <cstring>

namespace {

// The address, in the network's order; 0: there is none.
in_addr_t OwnAddress() {
  static const in_addr_t own = [] {
    const char* text = getenv("RAFTKV_TORTURE_ADDRESS");
    in_addr address{};
    return text != nullptr && inet_pton(AF_INET, text, &address) == 1 ? address.s_addr : 0;
  }();
  return own;
}

bool IsLoopback(in_addr_t address) { return ntohl(address) >> 24 == 127; }

// Binds a socket that is about to call this machine. Where that fails the call goes out as it would
// have, and the proxy counts it as a stranger's.
void BindToOwnAddress(int fd, const sockaddr* to) {
  if (OwnAddress() == 0 || to == nullptr) return;
  // The kernel is to choose the port when it knows both ends: there are more to choose from then.
  const int on = 1;
  if (to->sa_family == AF_INET) {
    if (!IsLoopback(reinterpret_cast<const sockaddr_in*>(to)->sin_addr.s_addr)) return;
    sockaddr_in own{};
    own.sin_family = AF_INET;
    own.sin_addr.s_addr = OwnAddress();
    setsockopt(fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &on, sizeof on);
    (void)!bind(fd, reinterpret_cast<const sockaddr*>(&own), sizeof own);
    return;
  }
  if (to->sa_family != AF_INET6) return;
  // gRPC calls IPv4 addresses through IPv6 sockets: the last four bytes are the IPv4 address.
  sockaddr_in6 own = *reinterpret_cast<const sockaddr_in6*>(to);
  in_addr_t called;
  std::memcpy(&called, &own.sin6_addr.s6_addr[12], sizeof called);
  if (!IN6_IS_ADDR_V4MAPPED(&own.sin6_addr) || !IsLoopback(called)) return;
  const in_addr_t address = OwnAddress();
  std::memcpy(&own.sin6_addr.s6_addr[12], &address, sizeof address);
  own.sin6_port = 0;
  setsockopt(fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &on, sizeof on);
  (void)!bind(fd, reinterpret_cast<const sockaddr*>(&own), sizeof own);
}

}  // namespace

// NOLINTNEXTLINE: the C library's name and types.
extern "C" int connect(int fd, const struct sockaddr* to, socklen_t size) {
  using Function = int (*)(int, const sockaddr*, socklen_t);
  static const auto real = reinterpret_cast<Function>(dlsym(RTLD_NEXT, "connect"));
  BindToOwnAddress(fd, to);
  return real(fd, to, size);
}
