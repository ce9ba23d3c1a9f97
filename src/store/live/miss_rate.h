// Keeps a moving average of how often a lookup fails.
#pragma once

#include <atomic>
#include <cstdint>

namespace raftkv::store {

// Thread-safe. Threads may overwrite each other's counts, which is cheaper and does an estimate no harm.
class MissRate {
 public:
  explicit MissRate(double share) : share_(share) {}

  // Counts one lookup, which stands for `lookups` if it is a sample.
  void Add(bool has_missed, uint32_t lookups = 1) {
    constexpr double kLookupsAveraged = 1024;
    // The average never gets to zero, and processors are slow with the tiniest numbers.
    const double outcome = has_missed ? 1 : 1e-6;
    share_.store(share() + (outcome - share()) * lookups / kLookupsAveraged,
                 std::memory_order_relaxed);
  }
  double share() const { return share_.load(std::memory_order_relaxed); }

 private:
  std::atomic<double> share_;
};

}  // namespace raftkv::store
