// Counts memory in a budget for as long as its owner lives.
#pragma once

#include <cstdint>
#include <utility>

#include "server/admission/rooms/memory_budget.h"

namespace raftkv {

// Not thread-safe. The budget must outlive it.
class MemoryHold {
 public:
  MemoryHold(MemoryBudget* budget, MemoryBudget::Use use) : budget_(budget), use_(use) {}
  ~MemoryHold() { Resize(0); }
  MemoryHold(const MemoryHold&) = delete;
  MemoryHold& operator=(const MemoryHold&) = delete;

  // Says whose share this is, so that it may use the budget's reserve. It has no effect while memory is
  // attributed to an earlier holder.
  void SetHolder(Holder holder) {
    if (from_reserve_ + attributed_ == 0) holder_ = holder;
  }

  // Holds `bytes` in all, whether or not they fit.
  void Resize(uint64_t bytes) {
    if (bytes == bytes_) return;
    budget_->Add(use_, static_cast<int64_t>(bytes - bytes_));
    SetBytes(bytes);
  }
  // Does the same if they fit. Otherwise it counts a refusal, and returns false.
  bool TryResize(uint64_t bytes, MemoryBudget::Rank rank = MemoryBudget::kCall) {
    if (bytes <= bytes_) {
      Resize(bytes);
    } else if (budget_->TryTake(use_, bytes - bytes_, rank)) {
      SetBytes(bytes);
    } else if (!GrowFromReserve(bytes - bytes_)) {
      budget_->CountRefusal(use_, holder_);
    }
    return bytes_ == bytes;
  }
  // Holds `more` bytes that don't fit their use, if the holder may take them from the reserve.
  bool GrowFromReserve(uint64_t more) {
    if (holder_.client == 0 || !budget_->TakeReserve(holder_, more)) return false;
    from_reserve_ += more;
    Resize(bytes_ + more);
    return true;
  }
  uint64_t bytes() const { return bytes_; }

 private:
  void SetBytes(uint64_t bytes) {
    bytes_ = bytes;
    if (holder_.client == 0) return;
    if (from_reserve_ > bytes)
      budget_->ReturnReserve(holder_, std::exchange(from_reserve_, bytes) - bytes);
    // Attributing takes a mutex, so it begins only when the use takes a part of the memory.
    const bool matters = budget_->used(use_) > budget_->reserve_bytes() / 4;
    const uint64_t attributed = matters ? bytes - from_reserve_ : 0;
    if (attributed == attributed_) return;
    budget_->Attribute(holder_, static_cast<int64_t>(attributed - attributed_));
    attributed_ = attributed;
  }

  MemoryBudget* const budget_;
  const MemoryBudget::Use use_;
  Holder holder_;
  uint64_t bytes_ = 0;
  // These two are separate parts of `bytes_`.
  uint64_t from_reserve_ = 0;
  uint64_t attributed_ = 0;
};

}  // namespace raftkv
