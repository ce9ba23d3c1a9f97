// Keeps leases of one cluster alive, on a thread of its own.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <thread>
#include <vector>

#include "common/machine/mutex.h"
#include "tools/ctl/migrate/side.h"

namespace raftkv::tools::ctl {

// Call all functions from the thread that uses `side`.
class LeaseRenewer {
 public:
  // `side` must outlive this object.
  explicit LeaseRenewer(Side* side);

  // Takes a lease that was just granted, or whose remaining time is unknown.
  void Keep(int64_t id);
  void Drop(int64_t id);
  // Renews all clients' leases now, and keeps them. Returns their TTLs by id.
  StatusOr<std::map<int64_t, int64_t>> KeepAll();
  // Returns the leases that ended although they were kept. They are dropped.
  std::vector<int64_t> TakeLost();

 private:
  using Time = std::chrono::steady_clock::time_point;

  struct Kept {
    Time since;
    Time due;
  };

  void Run(Side* side, const std::stop_token& stop);
  std::vector<int64_t> Due();
  StatusOr<std::map<int64_t, int64_t>> Renew(Side* side, const std::vector<int64_t>& ids);
  void OnRenewed(int64_t id, int64_t ttl_s, Time asked);

  Side* const side_;
  Mutex mutex_;
  std::map<int64_t, Kept> kept_ RAFTKV_GUARDED_BY(mutex_);
  std::vector<int64_t> lost_ RAFTKV_GUARDED_BY(mutex_);
  std::jthread thread_;  // last, because it uses the rest
};

}  // namespace raftkv::tools::ctl
