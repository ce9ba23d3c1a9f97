// Lets raftkvd be the entry point of a container that was set up for etcd's image. That image has no
// entry point, so its commands begin with a program's name, and it runs as root.
#pragma once

#include <string>

namespace raftkv::server {

// If the first argument names one of the image's tools, such as etcdctl, the process becomes that
// tool. If it names the server, it becomes argv[0]. Returns false, after a message, if the tool can't
// be run.
bool FollowProgramArgument(int* argc, char*** argv);

// Returns what to do if this process can't write `data_dir` because it is another user's, or "".
std::string AdviceOnOwner(const std::string& data_dir);

}  // namespace raftkv::server
