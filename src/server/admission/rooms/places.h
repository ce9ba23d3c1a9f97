// Limits how many calls of one kind are in progress. It is for calls that need a worker thread.
#pragma once

#include <cstddef>
#include <string_view>

#include "common/machine/mutex.h"
#include "common/shares/share_ledger.h"
#include "common/status.h"
#include "server/admission/rooms/refusals.h"

namespace raftkv::server {

// Thread-safe.
class Places {
 public:
  struct Kind {
    Limit limit;
    size_t count;             // clients that hold few may have an eighth more
    std::string_view plural;  // names the calls in the error; if empty, the error is etcd's
  };
  // Backups and defragmentations take as long as a client or a disk likes, so most administrative
  // threads are kept for other calls. A backup also keeps files open, and old ones from being deleted.
  static constexpr Kind kBackups{Limit::kMaintenance, 2, "backups"};
  static constexpr Kind kDefragmentations{Limit::kMaintenance, 2, "defragmentations"};
  static constexpr Kind kHashes{Limit::kMaintenance, 64, "hashes"};
  // This is about a minute of work: clients that wait longer have given up.
  static constexpr Kind kPasswords{Limit::kLogins, 2000, ""};
  // Logins with the same password share a comparison, but each takes memory.
  static constexpr Kind kLogins{Limit::kLogins, 50'000, ""};
  static constexpr Kind kSurveys{Limit::kSurveys, 36, ""};

  Places(const Kind& kind, Refusals* refusals) : kind_(kind), refusals_(refusals) {}

  // If this returns OK, call Leave when the work has ended.
  Status Enter(Holder holder);
  void Leave(Holder holder);

 private:
  const Kind kind_;
  Refusals* const refusals_;
  Mutex mutex_;
  ShareLedger taken_ RAFTKV_GUARDED_BY(mutex_);
};

}  // namespace raftkv::server
