// Finds out which process has opened a TCP connection on this machine. Programs in Go don't connect
// through the C library, so shim_caller.cc can't give them addresses of their own.
#pragma once

#include <sys/types.h>

#include <optional>
#include <vector>

namespace raftkv::torture {

// Returns the index of the process in `pids` that holds the other end of the IPv4 connection `fd`,
// or nothing if none does. Uses sock_diag(7) and /proc, and needs no special rights. Thread-safe.
std::optional<int> OwnerOfOtherEnd(int fd, const std::vector<pid_t>& pids);

}  // namespace raftkv::torture
