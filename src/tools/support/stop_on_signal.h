// Lets a command end in order when its user or an operator asks it to.
#pragma once

#include <signal.h>

#include <atomic>
#include <stop_token>
#include <thread>

namespace raftkv::tools {

// While it lives, SIGINT and SIGTERM request a stop; a second one ends the process at once. Make it
// before any other thread is started, so that no other thread receives the signals, and one at a
// time.
class StopOnSignal {
 public:
  StopOnSignal();
  ~StopOnSignal();
  StopOnSignal(const StopOnSignal&) = delete;
  StopOnSignal& operator=(const StopOnSignal&) = delete;

  std::stop_token token() const { return source_.get_token(); }

 private:
  void Wait();

  sigset_t signals_;
  sigset_t before_;
  std::stop_source source_;
  std::atomic<bool> ending_ = false;
  std::thread thread_;
};

}  // namespace raftkv::tools
