// Shares the ledger and the meter between the load generator's threads.
#pragma once

#include <mutex>

#include "bench/mix/ledger.h"
#include "bench/mix/meter.h"

namespace raftkv::bench::mix {

// Gives access to a T only under a lock, which `locked->F()` holds until the end of the statement.
template <typename T>
class Locked {
 public:
  struct Access {
    std::unique_lock<std::mutex> lock;
    T* value;
    T* operator->() const { return value; }
  };
  Access operator->() { return {std::unique_lock(mutex_), &value_}; }

 private:
  std::mutex mutex_;
  T value_;
};

struct Records {
  Locked<Ledger> ledger;
  Locked<Meter> meter;
};

}  // namespace raftkv::bench::mix
