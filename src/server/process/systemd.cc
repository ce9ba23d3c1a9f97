#include "server/process/systemd.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <cstdlib>
#include <cstring>
#include <string_view>

#include "common/log.h"
#include "common/stop.h"

namespace raftkv::server {
namespace {

constexpr char kStartedAgainVariable[] = "_RAFTKVD_STARTED_AGAIN";

}  // namespace

void NotifySystemd(std::string_view state) {
  const char* const path = std::getenv("NOTIFY_SOCKET");
  if (path == nullptr || *path == '\0') return;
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
  const bool sent = socket >= 0 && sendto(socket, state.data(), state.size(), MSG_NOSIGNAL,
                                          reinterpret_cast<const sockaddr*>(&address), size) >= 0;
  if (!sent) LogWarning("can't tell systemd that this node serves: {}", std::strerror(errno));
  if (socket >= 0) close(socket);
}

std::optional<std::chrono::microseconds> WatchdogInterval() {
  const char* const timeout = std::getenv("WATCHDOG_USEC");
  const char* const pid = std::getenv("WATCHDOG_PID");
  if (timeout == nullptr || (pid != nullptr && std::atoll(pid) != getpid())) return std::nullopt;
  // A third of the timeout leaves room for one that is late.
  const std::chrono::microseconds interval(std::atoll(timeout) / 3);
  return interval.count() > 0 ? std::optional(interval) : std::nullopt;
}

void NoteStartAgain() { setenv(kStartedAgainVariable, "1", /*replace=*/1); }

bool HasStartedAgain() { return std::getenv(kStartedAgainVariable) != nullptr; }

std::jthread FeedWatchdog() {
  const std::optional<std::chrono::microseconds> interval = WatchdogInterval();
  if (!interval) return {};
  return std::jthread([interval](const std::stop_token& stop) {
    do {
      NotifySystemd("WATCHDOG=1");
    } while (!WaitForStop(stop, *interval));
  });
}

}  // namespace raftkv::server
