// Runs the short jobs that a node repeats all the time, such as watching the free space.
#pragma once

#include <chrono>
#include <functional>
#include <thread>
#include <vector>

namespace raftkv::server {

// Jobs run one after the other on a thread of their own. No job may write to the disk or wait for a
// flush, so that a disk that hangs delays none of them.
class PeriodicJobs {
 public:
  using Clock = std::chrono::steady_clock;
  using Job = std::function<void(Clock::time_point now)>;

  // Adds a job. Call this before Start.
  void Add(Job job) { jobs_.push_back(std::move(job)); }

  // Runs all jobs at once, and from then on ten times a second.
  void Start();
  // Waits for the running job. Idempotent.
  void Stop();

 private:
  std::vector<Job> jobs_;
  std::jthread thread_;  // last, because it uses the jobs
};

}  // namespace raftkv::server
