#include "store/copy_applier.h"

#include <algorithm>
#include <string>
#include <utility>

#include "store/files/rocksdb_status.h"
#include "store/mvcc/revision_clock.h"
#include "store/records/record_frame.h"

namespace raftkv::store {
namespace {

bool HasPossibleChanges(const raftkvpb::CopiedRevision& revision) {
  return std::ranges::all_of(revision.changes(), [&](const raftkvpb::CopiedChange& change) {
    if (change.key().empty() || change.version() < 0 || change.version() > kRaisedRevisionMax) {
      return false;
    }
    return change.version() == 0 ||
           (change.create_revision() > 0 && change.create_revision() <= revision.revision());
  });
}

}  // namespace

Status ValidateCopy(const raftkvpb::CopyRequest& request) {
  int64_t last = request.after();
  for (const raftkvpb::CopiedRevision& copied : request.revisions()) {
    const int64_t revision = copied.revision();
    const bool follows = revision > last && revision <= kRaisedRevisionMax &&
                         (revision <= request.compact_revision() || revision == last + 1);
    if (!follows || !HasPossibleChanges(copied)) {
      return InvalidArgument("raftkv: the copy of revision " + std::to_string(revision) +
                             " is malformed, or does not follow " + std::to_string(last));
    }
    last = revision;
  }
  if (request.part() > kCopyPartsMax || !HasPossibleChanges(request.part_changes())) {
    return InvalidArgument(
        "raftkv: revision " + std::to_string(request.part_changes().revision()) +
        " is malformed, or too large to be copied; compact the source beyond it");
  }
  for (const etcdserverpb::LeaseGrantRequest& lease : request.leases()) {
    if (lease.id() == 0 || lease.ttl() <= 0 || lease.ttl() > kLeaseTtlMaxS) {
      return InvalidArgument("raftkv: a copied lease needs an id and a valid TTL");
    }
  }
  return Status::Ok();
}

Status ErrReadOnlyCopy() {
  return {Code::kFailedPrecondition,
          "raftkv: this cluster is a read-only copy; write to its source, or switch over with "
          "'raftkvctl migrate'"};
}

Status CopyApplier::Copy(const raftkvpb::CopyRequest& request) {
  RAFTKV_RETURN_IF_ERROR(CheckMayCopy(request));
  if (request.after() != writer_->begin_revision()) return Status::Ok();
  return request.part() != 0 ? StorePart(request) : AppendAll(request);
}

Status CopyApplier::Protect(uint64_t source) {
  raftkvpb::CopyRequest request;
  request.set_source(source);
  RAFTKV_RETURN_IF_ERROR(CheckMayCopy(request));
  CopyMark mark = mark_.value_or(CopyMark{source, writer_->begin_revision()});
  mark.is_read_only = true;
  return StoreMark(mark);
}

Status CopyApplier::CheckMayCopy(const raftkvpb::CopyRequest& request) const {
  const int64_t revision = writer_->begin_revision();
  if (!mark_ && revision != 1) {
    return {Code::kFailedPrecondition, "raftkv: the cluster has revisions of its own"};
  }
  if (mark_ && mark_->source != request.source()) {
    return {Code::kFailedPrecondition,
            "raftkv: the cluster holds an unfinished copy of another source"};
  }
  if (mark_ && mark_->revision != revision) {
    return {Code::kFailedPrecondition, "raftkv: another client has written to the unfinished copy"};
  }
  const uint32_t parts_needed = request.part() != 0 ? request.part() - 1 : request.parts_before();
  if (request.after() != revision || parts_needed <= mark_.value_or(CopyMark()).parts) {
    return Status::Ok();
  }
  return {Code::kOutOfRange, "raftkv: earlier parts of this revision are missing"};
}

Status CopyApplier::StorePart(const raftkvpb::CopyRequest& request) {
  const uint32_t number = request.part();
  parts_of_batch_[number] = &request.part_changes();
  const std::string key = CopyPartKey(number);
  const std::string record = EncodeRecord(key, request.part_changes().SerializeAsString());
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(writer_->batch()->Put(writer_->kv(), key, record),
                                     "kv: store a part of a revision"));
  return StoreMark(CopyMark{request.source(), request.after(), number, is_read_only()});
}

StatusOr<const raftkvpb::CopiedRevision*> CopyApplier::ReadPart(uint32_t number) {
  if (parts_of_batch_.contains(number)) return parts_of_batch_.at(number);
  const std::string key = CopyPartKey(number);
  std::string record;
  const rocksdb::Status found = db_->Get({}, writer_->kv(), key, &record);
  if (!found.ok()) return BadRecord(key, found.ToString());
  std::string_view body;
  RAFTKV_RETURN_IF_ERROR(OpenRecord(key, record, &body));
  part_read_ = {};  // parsing would keep the memory of each earlier change
  if (!part_read_.ParseFromArray(body.data(), static_cast<int>(body.size()))) {
    return BadRecord(key, "is malformed");
  }
  return &part_read_;
}

Status CopyApplier::AppendAll(const raftkvpb::CopyRequest& request) {
  uint32_t parts_before = request.parts_before();
  for (const raftkvpb::CopiedRevision& revision : request.revisions()) {
    RAFTKV_RETURN_IF_ERROR(
        Append(revision, std::exchange(parts_before, 0), request.compact_revision()));
  }
  const int64_t reached = writer_->begin_revision();
  applied_->compact_revision =
      std::max(applied_->compact_revision, std::min(request.compact_revision(), reached));
  for (const etcdserverpb::LeaseGrantRequest& lease : request.leases()) {
    (void)leases_->Grant(lease);  // it fails only if the lease exists
  }
  if (request.finish()) return StoreMark(std::nullopt);
  return StoreMark(CopyMark{request.source(), reached, /*parts=*/0, is_read_only()});
}

Status CopyApplier::Append(const raftkvpb::CopiedRevision& revision, uint32_t parts_before,
                           int64_t compact_revision) {
  const int64_t number = revision.revision();
  const bool is_compacted = number <= compact_revision;
  has_gaps_ = has_gaps_ || is_compacted;
  writer_->SkipTo(number - 1);
  writer_->Begin();
  for (uint32_t part = 1; part <= parts_before + 1; ++part) {
    const raftkvpb::CopiedRevision* changes = &revision;
    if (part <= parts_before) {
      RAFTKV_ASSIGN_OR_RETURN(changes, ReadPart(part));
    }
    if (changes->revision() != number) continue;
    for (const raftkvpb::CopiedChange& change : changes->changes()) {
      RAFTKV_RETURN_IF_ERROR(Change(change, is_compacted, number == compact_revision));
    }
  }
  writer_->End();
  if (writer_->begin_revision() == number) return Status::Ok();
  // A revision without a change is only possible as the compact revision.
  writer_->SkipTo(number);
  applied_->bumped_to = number;
  applied_->compact_revision = number;
  return Status::Ok();
}

Status CopyApplier::Change(const raftkvpb::CopiedChange& change, bool is_compacted,
                           bool keeps_deletion) {
  writer_->MakeRoom();
  Overlay* const overlay = writer_->overlay();
  std::optional<KeyVersion> live;
  RAFTKV_RETURN_IF_ERROR(
      writer_->view()->GetWithoutValue(change.key(), writer_->revision(), &live));
  KeyVersion previous = live.value_or(KeyVersion());
  if (change.version() == 0) {
    // A watch may begin at the compact revision, and must then see its deletions.
    if (live || keeps_deletion)
      writer_->Delete(
          {overlay->Keep(change.key()), previous.mod, previous.lease, previous.value_bytes()});
    return Status::Ok();
  }
  if (is_compacted) {
    // Stands in for the versions that the source no longer has.
    previous.create_revision = change.create_revision();
    previous.version = change.version() - 1;
  }
  writer_->Put(overlay->Keep(change.key()), overlay->Keep(change.value()), change.lease(),
               live || is_compacted ? &previous : nullptr);
  return Status::Ok();
}

// Also deletes the parts that the new mark does not count.
Status CopyApplier::StoreMark(const std::optional<CopyMark>& mark) {
  rocksdb::WriteBatch* const batch = writer_->batch();
  rocksdb::Status status = mark ? batch->Put(writer_->kv(), CopyMarkKey(), EncodeCopyMark(*mark))
                                : batch->Delete(writer_->kv(), CopyMarkKey());
  const uint32_t parts_before = std::exchange(mark_, mark).value_or(CopyMark()).parts;
  for (uint32_t part = mark.value_or(CopyMark()).parts + 1; part <= parts_before; ++part) {
    if (status.ok()) status = batch->Delete(writer_->kv(), CopyPartKey(part));
  }
  return FromRocksDb(status, "kv: mark a migration");
}

}  // namespace raftkv::store
