// Generates random numbers from a seed, so that every random choice can be replayed.
#pragma once

#include <cstdint>

namespace raftkv {

// Implements splitmix64, which has one 64-bit word of state and is good enough for timeouts and
// test schedules. Unlike std::uniform_int_distribution, it gives the same sequence on every
// platform and standard library.
class Rng {
 public:
  explicit Rng(uint64_t seed) : state_(seed) {}

  uint64_t Next() {
    uint64_t z = (state_ += 0x9e3779b97f4a7c15ull);
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9ull;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebull;
    return z ^ (z >> 31);
  }

  // Returns a number in [0, n). `n` must not be 0.
  uint64_t Below(uint64_t n) { return Next() % n; }

  // Returns a number in [low, high].
  uint64_t Between(uint64_t low, uint64_t high) { return low + Below(high - low + 1); }

  // Returns true with a probability of `percent` in a hundred.
  bool Percent(uint64_t percent) { return Below(100) < percent; }

 private:
  uint64_t state_;
};

}  // namespace raftkv
