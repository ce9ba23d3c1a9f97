// Lets a command shut down cleanly when its user or an operator asks it to.
#pragma once

#include <signal.h>

#include <atomic>
#include <stop_token>
#include <thread>

namespace raftkv::tools {

// Turns SIGINT and SIGTERM into a stop request while this object lives. A second signal ends the
// process at once. Create it before any other thread is started, so that no other thread receives
// the signals. Only one may exist at a time.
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
