// Checks that leases lasted as long as clients were told, and that their keys were deleted with
// them.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "check/history.h"
#include "torture/judges/store_history.h"

namespace raftkv::torture {

// Records what the holder of one lease knows about it. Times are those of NowNs().
struct LeaseRecord {
  // Records an answer with a TTL. The lease lasts at least that long from the time of the request.
  struct Promise {
    int64_t asked_ns = 0;
    int64_t until_ns = 0;
    std::string by;  // "grant", "renewal", ...
  };
  // Records an answer that shows that the lease, or a key that was attached to it, is gone.
  struct Loss {
    int64_t seen_ns = 0;
    std::string what;
  };

  int64_t id = 0;
  std::vector<Promise> promises;
  std::vector<Loss> losses;
  int64_t revoked_ns = check::kNever;  // when the holder asked to end it
};

// Holds the verdict on all leases.
struct LeaseVerdict {
  std::vector<std::string> wrong;  // the first few violations
  // The longest time from the promised end of a lease until somebody saw that it was over. Revoked
  // leases do not count.
  int64_t latest_end_ns = 0;
};

// Judges the leases by what their holders saw and by when watches reported deletions. Nothing but
// the end of its lease may have deleted a key with `prefix`.
LeaseVerdict JudgeLeases(const StoreHistory& history, const std::string& prefix,
                         const std::vector<LeaseRecord>& leases);

}  // namespace raftkv::torture
