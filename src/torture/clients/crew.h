// Runs the threads of one kind of client, and stops them together.
#pragma once

#include <chrono>
#include <functional>
#include <stop_token>
#include <thread>
#include <vector>

#include "common/stop.h"

namespace raftkv::torture {

// Make it the last member of its owner, so that the threads end before what they use.
class Crew {
 public:
  ~Crew() { Stop(); }

  // Calls `run` on `count` threads, each with a number of its own from 0 on.
  void Start(int count, const std::function<void(int)>& run) {
    for (int i = 0; i < count; ++i) threads_.emplace_back(run, i);
  }
  // Tells all threads to stop, and waits until they have.
  void Stop() {
    stop_.request_stop();
    threads_.clear();
  }
  bool empty() const { return threads_.empty(); }

  // These two are thread-safe. Stop cuts a sleep short.
  bool is_stopping() const { return stop_.stop_requested(); }
  void Sleep(std::chrono::nanoseconds time) const { WaitForStop(stop_.get_token(), time); }

 private:
  std::stop_source stop_;
  std::vector<std::jthread> threads_;
};

}  // namespace raftkv::torture
