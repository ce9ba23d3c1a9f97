// Holds steps of Lock and Election calls that are to be tried again in a moment.
#pragma once

#include <functional>
#include <mutex>
#include <utility>
#include <vector>

namespace raftkv::server {

// Thread-safe.
class RetryQueue {
 public:
  // A step is called once, and must not block. It must give up if the node `is_stopping`.
  using Step = std::function<void(bool is_stopping)>;

  void Add(Step step) {
    std::unique_lock lock(mutex_);
    if (!stopped_) return steps_.push_back(std::move(step));
    lock.unlock();
    step(/*is_stopping=*/true);
  }

  // Runs the steps that wait. Call it once in each election timeout.
  void Tick() { Run(/*is_stopping=*/false); }
  void Stop() { Run(/*is_stopping=*/true); }

 private:
  void Run(bool is_stopping) {
    std::unique_lock lock(mutex_);
    stopped_ = stopped_ || is_stopping;
    const std::vector<Step> steps = std::exchange(steps_, {});
    lock.unlock();
    for (const Step& step : steps) step(is_stopping);
  }

  std::mutex mutex_;
  std::vector<Step> steps_;
  bool stopped_ = false;
};

}  // namespace raftkv::server
