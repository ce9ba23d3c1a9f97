// Writes the revisions of a migration's source to the target, under their own numbers.
#pragma once

#include <cstdint>
#include <map>

#include "revisions.pb.h"
#include "tools/ctl/migrate/side.h"

namespace raftkv::tools::ctl {

// Returns the revision up to which the target holds a copy of the cluster `source`; 1 if it is new.
// Returns kFailedPrecondition or kUnimplemented if it can't take such a copy.
StatusOr<int64_t> AskHowFarCopied(Side* target, uint64_t source);

// Gathers many revisions in each call. Not thread-safe.
class RevisionWriter {
 public:
  // `target` must outlive this object.
  RevisionWriter(Side* target, uint64_t source, int64_t copied)
      : target_(target), source_(source), copied_(copied) {}

  // Returns the last revision that the target has.
  int64_t copied() const { return copied_; }
  // Lets revisions and changes be missing up to `revision`.
  void SetCompactRevision(int64_t revision) { compact_revision_ = revision; }

  // Makes the target refuse the writes of other clients until Finish.
  Status Protect();

  // Adds a change, unless the target has its revision. Revisions must not descend.
  Status Add(int64_t revision, raftkvpb::CopiedChange change);
  // Writes all that was added; the last revision must be whole.
  Status Flush();
  // Works like Flush, and then brings the target to the compact revision if it is below.
  Status FlushToCompactRevision();
  // Grants leases, given by id and TTL, and marks the copy as whole.
  Status Finish(const std::map<int64_t, int64_t>& leases);

 private:
  Status EndRevision();
  Status SendPart();
  Status Send(raftkvpb::CopyRequest* request);

  Side* const target_;
  const uint64_t source_;
  int64_t copied_;
  int64_t compact_revision_ = 0;
  raftkvpb::CopiedRevision open_;  // may get more changes
  size_t open_bytes_ = 0;
  uint32_t open_parts_ = 0;  // that were sent
  raftkvpb::CopyRequest gathered_;
  size_t gathered_bytes_ = 0;
};

// Returns a version of a key as a change. A deletion has only a key, and so the version 0.
raftkvpb::CopiedChange ToCopiedChange(mvccpb::KeyValue* kv, bool is_deletion);

}  // namespace raftkv::tools::ctl
