// Runs the copies of a user's command, and collects their output and exit codes.
#pragma once

#include <sys/types.h>

#include <atomic>
#include <cstdint>
#include <fstream>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "common/machine/mutex.h"
#include "common/status.h"
#include "torture/reports/transcript.h"

namespace raftkv::torture {

// Returns kNotFound unless `name` is a program that can be run, by its path or through PATH.
Status CheckRunnable(const std::string& name);

// Thread-safe. A thread of its own reads the output, so that lines get their true times whatever
// the caller waits for.
class Supervisor {
 public:
  struct Setup {
    std::string name;  // in the transcript
    std::vector<std::string> command;
    std::vector<std::string> environment;
    int copies = 1;
    bool repeats = false;  // a copy that exits with 0 starts again
    std::string log_path;
  };
  // Counts only the exits that were not asked for.
  struct Exits {
    uint64_t successes = 0;
    int code = 0;         // the first one that was not 0
    std::string failure;  // that exit in words
    Status trouble;       // why a copy could not be started
  };

  // Starts the copies.
  Supervisor(Setup setup, Transcript* transcript);
  // Kills all their processes.
  ~Supervisor();

  // Returns "program", or "program 2" if there are several. Copies are counted from 0.
  std::string NameOf(int copy) const;
  // Returns the parent of all processes of the copy; 0 while it does not run.
  pid_t KeeperOf(int copy) const;
  Exits exits() const;
  // Returns whether a copy has failed, or all have finished.
  bool IsOver() const;

  void Pause(int copy) const;
  void Resume(int copy) const;
  // Sends SIGKILL to all processes of the copy, and waits for them. Returns false if it had ended
  // by itself. Otherwise Restart must follow.
  bool Kill(int copy);
  void Restart(int copy);
  // Lets each copy run to its next exit, and starts none again.
  void StopRepeating() { repeats_ = false; }
  // Sends SIGTERM to all processes, and SIGKILL to those that are left after `seconds`.
  void Stop(double seconds);

 private:
  struct Copy;

  void Run();
  void Start(Copy* copy) RAFTKV_LOCK_RULE(requires_capability(mutex_));
  void OnExit(Copy* copy, int status) RAFTKV_LOCK_RULE(requires_capability(mutex_));
  // Returns whether there was any.
  bool ReadOutput(Copy* copy);
  void EndLine(Copy* copy);
  // Signals the copy's keeper, and keeps the copy from starting again.
  void End(int copy, int signal);

  const Setup setup_;
  Transcript* const transcript_;
  std::vector<std::unique_ptr<Copy>> copies_;
  std::ofstream log_;
  uint64_t log_bytes_ = 0;
  mutable Mutex mutex_;  // also guards each copy's state
  Exits exits_ RAFTKV_GUARDED_BY(mutex_);
  std::atomic<bool> repeats_{setup_.repeats};
  std::atomic<bool> stop_{false};
  std::thread thread_;
};

}  // namespace raftkv::torture
