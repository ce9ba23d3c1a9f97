// Finds when a revision was made, and which revision was current at a time.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "common/status.h"
#include "store/engine/engine.h"
#include "store/records/applied_record.h"
#include "store/records/calendar.h"
#include "store/records/times.h"
#include "store/tables/bounded_iterator.h"

namespace raftkv::store {

struct RevisionAtTime {
  int64_t revision = 0;
  int64_t time_ms = 0;       // when it was made; 0: not known
  bool is_estimate = false;  // the clocks were wrong around then
};

// Sees the store as it was when this object was made. Times are milliseconds since 1970. May wait
// for the disk. Not thread-safe.
class RevisionTimes {
 public:
  // Reads what was written up to now, which is everything for a store that was opened read-only.
  static StatusOr<std::unique_ptr<RevisionTimes>> Open(rocksdb::DB* db, const FamilyHandle& kv);

  // Returns 0 if the time is not known.
  StatusOr<int64_t> TimeOf(int64_t revision);
  // Returns the last revision that was made at or before `time_ms`. Returns kOutOfRange if that one
  // is compacted or can't be told, and kUnavailable if no leader has noted the time yet.
  StatusOr<RevisionAtTime> At(int64_t time_ms);

  // The next two go by the cluster's clock (cluster_clock.h), which no wall clock affects.
  //
  // Returns the first revision from `revision` on that has a stamp, as `first`.
  StatusOr<std::optional<TimedRevisions>> FirstStampedFrom(int64_t revision);
  // Returns the newest revision that is known to have existed at `clock_ms`, or 0. It may be compacted.
  StatusOr<int64_t> MadeBy(uint64_t clock_ms);

  int64_t revision() const { return applied_.revision; }

 private:
  RevisionTimes(rocksdb::DB* db, FamilyHandle kv);

  // Returns the first revision from `revision` on that has a time.
  StatusOr<std::optional<RevisionAtTime>> FirstTimedFrom(int64_t revision);

  const FamilyHandle kv_;
  BoundedIterator it_;
  AppliedRecord applied_;
  Calendar calendar_;
};

}  // namespace raftkv::store
