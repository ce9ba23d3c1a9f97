// Counts who holds how much of something scarce, and decides who is refused when it is used up.
// It has no threads and no clock.
//
// Up to its capacity, a resource goes to whoever asks, so a client that is alone gets all of it.
// Beyond the capacity lies a small reserve, which only those who hold little may use. So those who
// hold the most are refused first, and nothing has to be taken away from them.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <unordered_map>

#include "common/shares/holder.h"

namespace raftkv {

// Not thread-safe.
class ShareLedger {
 public:
  // Returns the usual size of the reserve that lies beyond `capacity`.
  static constexpr uint64_t ReserveFor(uint64_t capacity) { return capacity / 8; }

  void Add(Holder holder, uint64_t amount);
  // `holder` must hold at least `amount`.
  void Remove(Holder holder, uint64_t amount);

  uint64_t total() const { return total_; }
  uint64_t OfClient(uint64_t client) const;
  uint64_t OfConnection(Holder holder) const;
  // Returns the client that holds the most, if any holds something. It looks at every client.
  std::optional<uint64_t> LargestClient() const;
  // Returns the same, or 0, for each of a flood of refusals. Among many clients it looks only now and then.
  uint64_t Culprit() const;

  // Returns whether `holder` may take `amount` from a reserve of which `used` is taken.
  //
  // A client may, if it then holds no more than what was left of the reserve. So each client leaves
  // a part for the next. Within a client that holds more, a connection may use the reserve's first
  // half in the same way, if it then holds at most half as much as the others do on average.
  bool MayUseReserve(Holder holder, uint64_t amount, uint64_t reserve, uint64_t used) const;
  // Returns whether `holder` may take `amount` more of a resource of which `in_use` is taken, from
  // its capacity or from the usual reserve. `in_use` may include what this ledger does not count.
  bool Admits(Holder holder, uint64_t amount, uint64_t capacity, uint64_t in_use) const {
    if (in_use + amount <= capacity) return true;
    return MayUseReserve(holder, amount, ReserveFor(capacity),
                         in_use > capacity ? in_use - capacity : 0);
  }

 private:
  struct Account {
    uint64_t held = 0;
    std::unordered_map<uint64_t, uint64_t> by_connection;
  };

  std::unordered_map<uint64_t, Account> accounts_;  // only of those that hold something
  uint64_t total_ = 0;
  mutable uint64_t culprit_ = 0;
  mutable size_t asked_ = 0;  // since it was looked for
};

// Tells how much of a reserve is taken, for a resource whose capacity changes and is not known.
class ReserveGauge {
 public:
  // Reports that so much in all has fitted without the reserve.
  void OnFit(uint64_t in_use) { fitted_ = in_use; }
  // Returns how much of `in_use` is beyond what has fitted.
  uint64_t Taken(uint64_t in_use) {
    fitted_ = std::min(fitted_, in_use);
    return in_use - fitted_;
  }

 private:
  uint64_t fitted_ = 0;
};

}  // namespace raftkv
