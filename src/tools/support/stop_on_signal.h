// Lets a command shut down cleanly when its user or an operator asks it to.
#pragma once

#include <signal.h>

#include <atomic>
#include <mutex>
#include <stop_token>
#include <thread>

namespace raftkv::tools {

// Turns SIGINT and SIGTERM into a stop request while this object lives. A second signal ends the
// process at once. Create it before any other thread is started, so that no other thread receives
// the signals. Only one may exist at a time.
class StopOnSignal {
 public:
  // With kWhenArmed, only a SIGINT after Arm is a stop request, and other signals end the process.
  enum class Mode { kAtOnce, kWhenArmed };

  explicit StopOnSignal(Mode mode = Mode::kAtOnce);
  ~StopOnSignal();
  StopOnSignal(const StopOnSignal&) = delete;
  StopOnSignal& operator=(const StopOnSignal&) = delete;

  std::stop_token token() const;
  // Forgets an earlier stop request. Tokens from before this call don't get the next one.
  void Arm();

 private:
  void Wait();

  sigset_t signals_;
  sigset_t before_;
  const Mode mode_;
  mutable std::mutex mutex_;  // guards the next two
  bool is_armed_;
  std::stop_source source_;
  std::atomic<bool> ending_ = false;
  std::thread thread_;
};

}  // namespace raftkv::tools
