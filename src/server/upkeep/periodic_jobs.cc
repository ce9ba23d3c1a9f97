#include "server/upkeep/periodic_jobs.h"

#include <pthread.h>

#include "common/stop.h"

namespace raftkv::server {

void PeriodicJobs::Start() {
  thread_ = std::jthread([this](const std::stop_token& stop) {
    constexpr auto kPause = std::chrono::milliseconds(100);
    pthread_setname_np(pthread_self(), "periodic");
    do {
      for (const Job& job : jobs_) job(Clock::now());
    } while (!WaitForStop(stop, kPause));
  });
}

void PeriodicJobs::Stop() {
  thread_.request_stop();
  if (thread_.joinable()) thread_.join();
}

}  // namespace raftkv::server
