// Waits for what other processes do.
#pragma once

#include <chrono>
#include <functional>
#include <thread>

namespace raftkv::torture {

inline constexpr std::chrono::milliseconds kPollEvery{10};

// Returns whether `is_done` became true within `seconds`.
inline bool WaitFor(double seconds, const std::function<bool()>& is_done) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::duration<double>(seconds);
  while (!is_done()) {
    if (std::chrono::steady_clock::now() >= deadline) return false;
    std::this_thread::sleep_for(kPollEvery);
  }
  return true;
}

}  // namespace raftkv::torture
