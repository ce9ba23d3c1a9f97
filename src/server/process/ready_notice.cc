#include "server/process/ready_notice.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <cstdlib>
#include <cstring>
#include <string_view>

#include "common/log.h"

namespace raftkv::server {

void SendReadyNotice() {
  const char* const path = std::getenv("NOTIFY_SOCKET");
  if (path == nullptr || *path == '\0') return;
  constexpr std::string_view kReady = "READY=1";
  const std::string_view name(path);
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (name.size() >= sizeof(address.sun_path)) {
    LogWarning("can't tell systemd that this node serves: NOTIFY_SOCKET is too long");
    return;
  }
  name.copy(address.sun_path, name.size());
  // An '@' marks an abstract socket, which has no file.
  if (name.front() == '@') address.sun_path[0] = '\0';
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + name.size());
  const int socket = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  const bool sent = socket >= 0 && sendto(socket, kReady.data(), kReady.size(), MSG_NOSIGNAL,
                                          reinterpret_cast<const sockaddr*>(&address), size) >= 0;
  if (!sent) LogWarning("can't tell systemd that this node serves: {}", std::strerror(errno));
  if (socket >= 0) close(socket);
}

}  // namespace raftkv::server
