// Runs a command so that none of its processes can be left behind.
//
// A process group is not enough: shells, `timeout` and test runners make groups of their own. So
// raftkv-torture starts itself again as the command's parent, which adopts all orphans below it.
#pragma once

#include <signal.h>
#include <sys/types.h>

#include <vector>

namespace raftkv::torture {

// As the first argument, this makes raftkv-torture the keeper of the command that follows.
inline constexpr char kKeeperArgument[] = "--internal-keeper";
// Makes a keeper kill all processes of its command. The death of its parent does that too.
inline constexpr int kKeeperKillSignal = SIGHUP;

// Runs `command`, kills what it leaves running, and exits with its code as a shell reports it.
// Passes SIGTERM on to all processes, and then waits for all of them.
[[noreturn]] void RunKeeper(char** command);

// Returns the children of a process, their children and so on, parents first.
std::vector<pid_t> DescendantsOf(pid_t ancestor);
// Sends a signal to those processes.
void SignalDescendants(pid_t ancestor, int number);

}  // namespace raftkv::torture
