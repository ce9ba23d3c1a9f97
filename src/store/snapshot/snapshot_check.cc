#include "store/snapshot/snapshot_check.h"

#include "common/coding.h"
#include "store/records/member.h"
#include "store/records/mvcc.h"
#include "store/records/record_kinds.h"

namespace raftkv::store {
namespace {

Status Incomplete(const std::string& what) { return {Code::kCorruption, "snapshot: " + what}; }

bool ConsumeRecord(std::string_view* in, std::string_view* key, std::string_view* record) {
  return ConsumeLengthPrefixed(in, key) && ConsumeLengthPrefixed(in, record) && !key->empty();
}

}  // namespace

Status SnapshotCheck::Add(std::string_view bytes, const Visitor& visit) {
  if (trailer_) return BadSnapshot("a chunk after the trailer");
  std::optional<uint64_t> id = id_;
  if (!id) {
    RAFTKV_ASSIGN_OR_RETURN(id, PeekSnapshotId(bytes));
  }
  RAFTKV_ASSIGN_OR_RETURN(const Chunk chunk, DecodeChunk(*id, bytes));
  if (chunk.number != next_chunk_) {
    return BadSnapshot("chunk " + std::to_string(chunk.number) + " came where chunk " +
                       std::to_string(next_chunk_) + " was due");
  }
  if ((chunk.kind == ChunkKind::kHeader) != (chunk.number == 0)) {
    return BadSnapshot("chunk " + std::to_string(chunk.number) + " is of the wrong kind");
  }
  switch (chunk.kind) {
    case ChunkKind::kHeader: {
      RAFTKV_ASSIGN_OR_RETURN(SnapshotHeader header, DecodeSnapshotHeader(chunk.body));
      if (header.id != *id) return BadSnapshot("the header is of another snapshot");
      header_ = std::move(header);
      id_ = id;
      break;
    }
    case ChunkKind::kRecords:
      RAFTKV_RETURN_IF_ERROR(CheckRecords(chunk.body));
      RAFTKV_RETURN_IF_ERROR(VisitRecords(chunk.body, visit));
      break;
    case ChunkKind::kTrailer: {
      RAFTKV_ASSIGN_OR_RETURN(trailer_, DecodeSnapshotTrailer(chunk.body));
      ++next_chunk_;
      return Status::Ok();
    }
  }
  if (digest_) digest_->Update(bytes);
  ++next_chunk_;
  return Status::Ok();
}

// All of a chunk, before any of it is taken.
Status SnapshotCheck::CheckRecords(std::string_view body) {
  if (body.empty()) return BadSnapshot("a chunk without records");
  std::string_view last = last_key_;
  while (!body.empty()) {
    std::string_view key;
    std::string_view record;
    if (!ConsumeRecord(&body, &key, &record)) return BadSnapshot("a chunk of records is malformed");
    if (key <= last) return BadSnapshot("key \"" + Printable(key) + "\" is out of order");
    last = key;
    RAFTKV_RETURN_IF_ERROR(CheckOne(key, record));
  }
  return Status::Ok();
}

Status SnapshotCheck::CheckOne(std::string_view key, std::string_view record) {
  if (const Status status = CheckRecord(key, record); !status.ok())
    return BadSnapshot(status.message());
  if (const RecordKind* kind = FindRecordKind(key); kind != nullptr && kind->decoded_in_snapshots) {
    if (const Status status = kind->check(key, record); !status.ok()) {
      return BadSnapshot(status.message());
    }
  }
  return CheckAgainstHeader(key, record);
}

// The record must have passed the check of its kind.
Status SnapshotCheck::CheckAgainstHeader(std::string_view key, std::string_view record) const {
  if (key == AppliedKey() && DecodeAppliedRecord(record).value() != header_.applied) {
    return BadSnapshot("its applied record is not that of its header");
  }
  if (key == ConfigKey() && DecodeConfigRecord(record).value() != header_.membership) {
    return BadSnapshot("its membership is not that of its header");
  }
  if (key.front() == kDataKind && DataKeyRevision(key).main > header_.applied.revision) {
    return BadSnapshot("key \"" + Printable(key) + "\" is of a revision after the snapshot's");
  }
  return Status::Ok();
}

Status SnapshotCheck::VisitRecords(std::string_view body, const Visitor& visit) {
  std::string_view key;
  std::string_view record;
  while (!body.empty() && ConsumeRecord(&body, &key, &record)) {
    if (key == AppliedKey()) has_applied_ = true;
    if (key.front() == kDataKind) CountKey(key, record);
    ++records_;
    tally_.Add(key);
    if (visit) RAFTKV_RETURN_IF_ERROR(visit(key, record));
  }
  last_key_ = key;
  return Status::Ok();
}

// The newest version of a key comes first, and decides whether it lives.
void SnapshotCheck::CountKey(std::string_view key, std::string_view record) {
  if (DataPrefixOf(key) == last_prefix_) return;
  last_prefix_ = DataPrefixOf(key);
  DataRecord data;
  if (DecodeCheckedDataRecord(key, record, &data).ok() && !data.tombstone) ++keys_;
}

Status SnapshotCheck::Finish() const {
  if (!trailer_) {
    return Incomplete("it ends before its trailer, after " + std::to_string(next_chunk_) +
                      " chunks");
  }
  if (trailer_->chunks != next_chunk_ - 1 || trailer_->records != records_) {
    return Incomplete("its trailer says " + std::to_string(trailer_->chunks) + " chunks with " +
                      std::to_string(trailer_->records) + " records, but " +
                      std::to_string(next_chunk_ - 1) + " with " + std::to_string(records_) +
                      " came");
  }
  if (digest_ && trailer_->digest != digest_->Digest()) {
    return Incomplete("the digest of its chunks is not the one in its trailer");
  }
  if (!has_applied_) return Incomplete("it has no applied record");
  return tally_.Check(header_.applied);
}

}  // namespace raftkv::store
