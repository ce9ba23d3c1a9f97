#include "server/process/container.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <filesystem>

namespace raftkv::server {

bool FollowProgramArgument(int* argc, char*** argv) {
  char** const command = *argv + 1;
  if (*argc < 2 || command[0][0] == '-') return true;
  const std::string name = std::filesystem::path(command[0]).filename();
  if (name == "etcd" || name == "raftkvd") {
    --*argc;
    *argv = command;
  } else if (name == "etcdctl" || name == "etcdutl" || name == "raftkvctl" ||
             name == "raftkv-dump") {
    execvp(name.c_str(), command);
    std::perror(("raftkvd: can't run " + name).c_str());
    return false;
  }
  return true;
}

std::string AdviceOnOwner(const std::string& data_dir) {
  std::error_code ignored;
  const std::filesystem::path dir = std::filesystem::absolute(data_dir, ignored);
  // A volume may be open to all, and still hold what etcd or raftkvd has written as root.
  for (std::filesystem::path path : {dir / "db", dir / "member"}) {
    struct stat file{};
    while (stat(path.c_str(), &file) != 0 && path.has_relative_path()) path = path.parent_path();
    if (file.st_uid == geteuid() || access(path.c_str(), R_OK | W_OK | X_OK) == 0 ||
        errno != EACCES) {
      continue;
    }
    return fmt::format(
        "{0} belongs to user {1}, and this node runs as user {2}. Give it the data directory "
        "(mkdir -p {4} && chown -R {2}:{3} {4}; for a container, do that to its volume), or run it "
        "as user {1} (Docker: --user {1}; Compose: user: '{1}'; Kubernetes: runAsUser: {1})",
        path.string(), file.st_uid, geteuid(), getegid(), dir.string());
  }
  return "";
}

}  // namespace raftkv::server
