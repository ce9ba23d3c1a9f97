// Keeps the simulated time.
#pragma once

#include <cstdint>

namespace raftkv::sim {

// Holds a node's clocks, in microseconds. The simulator sets them.
struct SimClock {
  uint64_t micros = 0;  // the wall clock: it may jump
  uint64_t steady = 0;  // never goes back, but may be fast or slow
};

}  // namespace raftkv::sim
