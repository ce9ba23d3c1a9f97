// Holds the random numbers of each kind of fault, and counts the faults that happened.
#pragma once

#include <array>
#include <cstdint>
#include <vector>

#include "common/rng.h"
#include "sim/plan.h"

namespace raftkv::sim {

// Faults and Network share it, because the network itself decides the fate of each message.
class FaultDice {
 public:
  explicit FaultDice(const Plan& plan) {
    for (size_t i = 0; i < kFaultKinds; ++i) {
      rngs_.emplace_back(FaultSeed(plan, static_cast<Fault>(i)));
    }
  }

  Rng& RngOf(Fault fault) { return rngs_[static_cast<size_t>(fault)]; }
  void Happened(Fault fault) { ++counts_[static_cast<size_t>(fault)]; }
  const std::array<uint64_t, kFaultKinds>& counts() const { return counts_; }

 private:
  std::vector<Rng> rngs_;
  std::array<uint64_t, kFaultKinds> counts_{};
};

}  // namespace raftkv::sim
