// Counts memory in a budget for as long as its owner lives.
#pragma once

#include <cstdint>

#include "common/machine/memory_budget.h"

namespace raftkv {

// Not thread-safe. The budget must outlive it.
class MemoryHold {
 public:
  MemoryHold(MemoryBudget* budget, MemoryBudget::Use use) : budget_(budget), use_(use) {}
  ~MemoryHold() { Resize(0); }
  MemoryHold(const MemoryHold&) = delete;
  MemoryHold& operator=(const MemoryHold&) = delete;

  // Holds `bytes` in all, whether or not they fit.
  void Resize(uint64_t bytes) {
    budget_->Add(use_, static_cast<int64_t>(bytes - bytes_));
    bytes_ = bytes;
  }
  // Does the same if they fit. Otherwise it counts a refusal, and returns false.
  bool TryResize(uint64_t bytes, MemoryBudget::Rank rank = MemoryBudget::kCall) {
    if (bytes <= bytes_) {
      Resize(bytes);
    } else if (budget_->Take(use_, bytes - bytes_, rank)) {
      bytes_ = bytes;
    }
    return bytes_ == bytes;
  }
  uint64_t bytes() const { return bytes_; }

 private:
  MemoryBudget* const budget_;
  const MemoryBudget::Use use_;
  uint64_t bytes_ = 0;
};

}  // namespace raftkv
