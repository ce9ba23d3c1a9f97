#include "tools/support/stop_on_signal.h"

#include <pthread.h>
#include <unistd.h>

namespace raftkv::tools {

StopOnSignal::StopOnSignal(Mode mode) : mode_(mode), is_armed_(mode == Mode::kAtOnce) {
  sigemptyset(&signals_);
  sigaddset(&signals_, SIGINT);
  sigaddset(&signals_, SIGTERM);
  pthread_sigmask(SIG_BLOCK, &signals_, &before_);
  thread_ = std::thread([this] { Wait(); });
}

StopOnSignal::~StopOnSignal() {
  ending_ = true;
  pthread_kill(thread_.native_handle(), SIGTERM);  // wakes it
  thread_.join();
  pthread_sigmask(SIG_SETMASK, &before_, nullptr);
}

std::stop_token StopOnSignal::token() const {
  const std::lock_guard lock(mutex_);
  return source_.get_token();
}

void StopOnSignal::Arm() {
  const std::lock_guard lock(mutex_);
  source_ = {};
  is_armed_ = true;
}

void StopOnSignal::Wait() {
  for (;;) {
    int signal = 0;
    if (sigwait(&signals_, &signal) != 0) continue;
    if (ending_) return;
    const std::lock_guard lock(mutex_);
    if (!is_armed_ || (mode_ == Mode::kWhenArmed && signal != SIGINT)) _exit(128 + signal);
    is_armed_ = false;
    source_.request_stop();
  }
}

}  // namespace raftkv::tools
