// Builds the commands that start the nodes of systems other than raftkv.
#pragma once

#include <map>
#include <string>

#include "common/status.h"

namespace raftkv::torture {

// Returns the --start that `--system etcd` stands for. It finds etcd in PATH.
std::string EtcdStartCommand();

// Returns the shell command with each {name} replaced by its value, which is quoted if the shell
// needs that. Leaves ${name} to the shell. Returns kInvalidArgument if a name has no value.
StatusOr<std::string> FillIn(const std::string& command,
                             const std::map<std::string, std::string>& values);

// Returns `text` as one word of a shell command.
std::string ShellWord(const std::string& text);

}  // namespace raftkv::torture
