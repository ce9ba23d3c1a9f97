// Records how far the applied state has come: the position in the Raft log, and the store's own
// counters.
#pragma once

#include <cstdint>

#include "common/types.h"
#include "store/records/session_limits.h"

namespace raftkv::store {

// Says where large values are (value_record.h). A node's start migrates the first two to the last
// (store/format_migration.h).
enum class ValueLayout : uint8_t {
  kInline = 0,  // in the records of their versions, as in format 1 and in every snapshot
  kMixed = 1,   // some are kept apart, and older ones may still be inline
  kApart = 2,   // this is format 2
};

// This record is written in the same batch as the data it describes. All fields but `compacted_to`
// and `layout` are replicated, so they are equal on every node that applied the same entries.
struct AppliedRecord {
  LogPosition position;          // the last entry applied
  int64_t revision = 1;          // the store's revision; 1 when nothing was ever written
  int64_t compact_revision = 0;  // reads below it are refused; 0: never compacted
  int64_t compacted_to = 0;      // old versions are physically gone up to here (local progress)
  uint64_t time_ms = 0;          // the highest stamp applied (cluster_clock.h); 0: none yet
  uint64_t sessions = 0;         // how many client sessions exist
  // The revision to which a restore or a migration last raised the store, without a change at that
  // revision; 0: none ever did.
  int64_t bumped_to = 0;
  SessionLimits session_limits;  // in force from the next command on
  uint64_t leases = 0;           // how many leases exist
  uint64_t leases_granted = 0;   // how many leases were ever granted
  uint64_t auth_revision = 1;    // the revision of users and roles; 1: there never were any
  // The state was restored, and serves no client until the cluster has raised its revision by the
  // clock (mvcc/revision_clock.h). A restore can't do that, because each member restores by itself.
  bool awaits_raise = false;
  ValueLayout layout = ValueLayout::kInline;

  // Returns whether `newest` (0: none) can be the newest revision in the revision index. Its
  // entries outlive every compaction (see Compactor), but a restore raises the revision without any.
  bool FitsNewestChange(int64_t newest) const {
    return newest == (revision == 1 ? 0 : revision) || (revision == bumped_to && newest < revision);
  }

  bool operator==(const AppliedRecord&) const = default;
};

}  // namespace raftkv::store
