// Provides units of time, and the hash that summarizes a run.
#pragma once

#include <cstdint>

namespace raftkv::sim {

// Simulated time is in microseconds.
inline constexpr uint64_t kMillisecond = 1000;
inline constexpr uint64_t kSecond = 1000 * kMillisecond;

// Returns `hash` with `value` mixed in. A run's trace hash is made of such steps.
inline uint64_t Mix(uint64_t hash, uint64_t value) {
  hash ^= value + 0x9e3779b97f4a7c15ull + (hash << 6) + (hash >> 2);
  return hash * 0xff51afd7ed558ccdull;
}

}  // namespace raftkv::sim
