// Whether leases lasted as long as clients were told, and took their keys with them.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "check/history.h"
#include "torture/store_history.h"

namespace raftkv::torture {

// What its holder knows of one lease. Times are those of NowNs().
struct LeaseRecord {
  // An answer with a TTL: the lease lasts that long from the question on, at least.
  struct Promise {
    int64_t asked_ns = 0;
    int64_t until_ns = 0;
    std::string by;  // "grant", "renewal", ...
  };
  // An answer that shows that the lease, or a key that was attached to it, is gone.
  struct Loss {
    int64_t seen_ns = 0;
    std::string what;
  };

  int64_t id = 0;
  std::vector<Promise> promises;
  std::vector<Loss> losses;
  int64_t revoked_ns = check::kNever;  // when the holder asked to end it
};

// How all leases fared.
struct LeaseVerdict {
  std::vector<std::string> wrong;  // the first few
  // The longest time from the promised end of a lease until somebody saw that it was over. Revoked
  // leases do not count.
  int64_t latest_end_ns = 0;
};

// Judges the leases by what their holders saw and by when watches reported deletions. The keys with
// `prefix` may have been deleted by the end of their leases only.
LeaseVerdict JudgeLeases(const StoreHistory& history, const std::string& prefix,
                         const std::vector<LeaseRecord>& leases);

}  // namespace raftkv::torture
