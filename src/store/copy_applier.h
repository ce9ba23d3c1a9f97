// Applies the commands by which `raftkvctl migrate` appends the revisions of another cluster.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include <rocksdb/db.h>

#include "common/status.h"
#include "revisions.pb.h"
#include "store/lease_applier.h"
#include "store/mvcc/batch_writer.h"
#include "store/records/applied_record.h"
#include "store/records/copy_mark.h"

namespace raftkv::store {

// Bounds the time and the disk space that one revision takes.
inline constexpr uint32_t kCopyPartsMax = 512;

// Checks a request by the rules that need no state.
Status ValidateCopy(const raftkvpb::CopyRequest& request);

Status ErrReadOnlyCopy();

// The apply thread owns this object, which lives for one batch.
class CopyApplier {
 public:
  // `applied` and `mark` are kept up to date.
  CopyApplier(rocksdb::DB* db, BatchWriter* writer, LeaseApplier* leases, AppliedRecord* applied,
              std::optional<CopyMark>* mark)
      : db_(db), writer_(writer), leases_(leases), applied_(applied), mark_(*mark) {}

  // `request` must be valid, and must live as long as the writer.
  Status Copy(const raftkvpb::CopyRequest& request);

  // Makes the copy of the cluster `source` read-only until it is finished.
  Status Protect(uint64_t source);
  bool is_read_only() const { return mark_ && mark_->is_read_only; }

  // Returns whether the batch has changes whose predecessors the source had compacted away.
  bool has_gaps() const { return has_gaps_; }

 private:
  Status CheckMayCopy(const raftkvpb::CopyRequest& request) const;
  Status StorePart(const raftkvpb::CopyRequest& request);
  StatusOr<const raftkvpb::CopiedRevision*> ReadPart(uint32_t number);
  Status AppendAll(const raftkvpb::CopyRequest& request);
  Status Append(const raftkvpb::CopiedRevision& revision, uint32_t parts_before,
                int64_t compact_revision);
  Status Change(const raftkvpb::CopiedChange& change, bool is_compacted, bool keeps_deletion);
  Status StoreMark(const std::optional<CopyMark>& mark);

  rocksdb::DB* const db_;
  BatchWriter* const writer_;
  LeaseApplier* const leases_;
  AppliedRecord* const applied_;
  std::optional<CopyMark>& mark_;
  std::map<uint32_t, const raftkvpb::CopiedRevision*> parts_of_batch_;
  raftkvpb::CopiedRevision part_read_;  // the last one that came from the disk
  bool has_gaps_ = false;
};

}  // namespace raftkv::store
