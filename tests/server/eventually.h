// Waits for a change that no callback reports.
#pragma once

#include <chrono>
#include <thread>

namespace raftkv::server {

// Returns true as soon as `holds` does, or false after 30 s.
template <typename Condition>
bool Eventually(const Condition& holds) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  while (!holds()) {
    if (std::chrono::steady_clock::now() > deadline) return false;
    std::this_thread::yield();
  }
  return true;
}

}  // namespace raftkv::server
