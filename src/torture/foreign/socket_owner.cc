#include "torture/foreign/socket_owner.h"

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <filesystem>
#include <string>

namespace raftkv::torture {
namespace {

// Returns 0 if the other end is closed already.
uint32_t InodeOfOtherEnd(int fd) {
  sockaddr_in here{};
  sockaddr_in there{};
  socklen_t size = sizeof here;
  if (getsockname(fd, reinterpret_cast<sockaddr*>(&here), &size) != 0 ||
      getpeername(fd, reinterpret_cast<sockaddr*>(&there), &size) != 0) {
    return 0;
  }
  struct {
    nlmsghdr header;
    inet_diag_req_v2 body;
  } question{};
  question.header = {sizeof question, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST};
  question.body.sdiag_family = AF_INET;
  question.body.sdiag_protocol = IPPROTO_TCP;
  question.body.id = {.idiag_sport = there.sin_port,
                      .idiag_dport = here.sin_port,
                      .idiag_src = {there.sin_addr.s_addr},
                      .idiag_dst = {here.sin_addr.s_addr},
                      .idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}};
  struct {
    nlmsghdr header;
    inet_diag_msg body;
  } answer{};
  const int kernel = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
  if (send(kernel, &question, sizeof question, 0) > 0) recv(kernel, &answer, sizeof answer, 0);
  close(kernel);
  return answer.header.nlmsg_type == SOCK_DIAG_BY_FAMILY ? answer.body.idiag_inode : 0;
}

}  // namespace

std::optional<int> OwnerOfOtherEnd(int fd, const std::vector<pid_t>& pids) {
  const std::string name = "socket:[" + std::to_string(InodeOfOtherEnd(fd)) + "]";
  for (size_t i = 0; i < pids.size(); ++i) {
    std::error_code error;
    std::filesystem::directory_iterator it("/proc/" + std::to_string(pids[i]) + "/fd", error);
    for (; it != end(it); it.increment(error)) {
      if (std::filesystem::read_symlink(*it, error) == name) return static_cast<int>(i);
    }
  }
  return std::nullopt;
}

}  // namespace raftkv::torture
