// Makes the command that a restored cluster needs before it serves (store/mvcc/revision_clock.h).
#pragma once

#include <chrono>
#include <string>

#include "revisions.pb.h"
#include "store/mvcc/revision_clock.h"
#include "store/records/applied_record.h"

namespace raftkv::server {

// Returns the body of a kRaiseRevision command. Several members may propose one; the first counts.
inline std::string RaiseAfterRestore(const store::AppliedRecord& applied, int64_t wall_ms) {
  const std::chrono::system_clock::time_point now{std::chrono::milliseconds(wall_ms)};
  raftkvpb::RaiseCommand raise;
  raise.set_revision(store::RevisionToGoOnAt(applied.revision, now));
  raise.set_restored_at(applied.bumped_to);
  return raise.SerializeAsString();
}

}  // namespace raftkv::server
