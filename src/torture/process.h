// Runs a child process that can be killed and stopped.
#pragma once

#include <sys/types.h>

#include <atomic>
#include <optional>
#include <string>
#include <vector>

#include "common/status.h"

namespace raftkv::torture {

// Describes a status of wait(2) in words.
std::string HowItEnded(int status);

// Returns the directory of this program.
std::string ProgramDirectory();

// LD_PRELOAD can't name a path with a space or a colon. Such a library is named by a descriptor,
// which stays open for the nodes to inherit.
std::string Preloadable(const std::string& path);

// Every client has a connection to every node, every link two: more than the usual 1024. The nodes
// get this limit from here.
void AllowAllDescriptors();

// The process dies with the thread that started it. This class is not thread-safe.
class Process {
 public:
  Process() = default;
  ~Process() { Kill(); }
  Process(const Process&) = delete;
  Process& operator=(const Process&) = delete;

  // Starts `command`, and appends its output to `log_path`. `environment` holds NAME=value entries,
  // which are added to this process's own.
  Status Start(const std::vector<std::string>& command, const std::vector<std::string>& environment,
               const std::string& log_path);
  // Does the same with the output going to the descriptor `log`, and closes that.
  Status Start(const std::vector<std::string>& command, const std::vector<std::string>& environment,
               int log);
  // Sends SIGKILL, and waits until the process is gone.
  void Kill();
  void Signal(int number) const;
  // Sends SIGTERM. Returns the exit code, or nothing if the process did not end within `seconds`.
  std::optional<int> Stop(double seconds);

  bool started() const { return pid_ > 0; }
  // Returns the process id, or 0 while there is no process. Any thread may call this.
  pid_t pid() const { return pid_; }
  // Returns the status of wait(2) if the process has ended by itself. Returns it only once.
  std::optional<int> Ended();

 private:
  std::atomic<pid_t> pid_ = 0;
};

}  // namespace raftkv::torture
