#include "store/snapshot/snapshot_source.h"

#include <optional>
#include <utility>

#include <rocksdb/options.h>

#include "common/coding.h"
#include "store/records/mvcc.h"
#include "store/tables/cluster_state.h"

namespace raftkv::store {

SnapshotSource::SnapshotSource(std::unique_ptr<Engine> engine, SnapshotHeader header)
    : engine_(std::move(engine)), kv_(engine_->kv()), header_(std::move(header)) {}

// Reads the chunk `number`. The last call, or Rewind, must have left next_key_ at its start.
Status SnapshotSource::Read(uint64_t number, std::string* chunk) {
  const bool first_time = number == starts_.size();
  uint64_t records = 0;
  if (number == 0) {
    *chunk = EncodeChunk(header_.id, 0, ChunkKind::kHeader, EncodeSnapshotHeader(header_));
  } else {
    BeginChunk(number, ChunkKind::kRecords, chunk);
    RAFTKV_RETURN_IF_ERROR(AppendBody(first_time, chunk, &records));
    if (records == 0) {
      RAFTKV_RETURN_IF_ERROR(tally_.Check(header_.applied));
      *chunk = Trailer(number);
      return Status::Ok();
    }
    SealChunk(header_.id, chunk);
  }
  if (first_time) {
    // What is read again after a Rewind is in the digest already.
    starts_.push_back(next_key_);
    digest_.Update(*chunk);
    records_ += records;
  }
  return Status::Ok();
}

Status SnapshotSource::AppendBody(bool first_time, std::string* chunk, uint64_t* records) {
  if (!it_) {
    rocksdb::ReadOptions options;
    options.fill_cache = false;
    options.readahead_size = engine_->readahead_bytes();
    it_ = std::make_unique<WholeRecords>(engine_->db(), kv_.get(), options);
    it_->Seek(next_key_);
  }
  const size_t limit = chunk->size() + kSnapshotChunkBytes;
  chunk->reserve(limit + kSnapshotChunkBytes / 8);  // the last record passes the limit
  for (; it_->Valid() && chunk->size() < limit; it_->Next()) {
    RAFTKV_RETURN_IF_ERROR(CheckRecord(it_->key(), it_->value()));
    AppendLengthPrefixed(chunk, it_->key());
    AppendLengthPrefixed(chunk, it_->value());
    next_key_ = it_->key();
    if (first_time) tally_.Add(it_->key());
    ++*records;
  }
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(it_->status(), "reading a snapshot"));
  if (*records > 0) next_key_.push_back('\0');  // the first key that can follow
  return Status::Ok();
}

std::string SnapshotSource::Trailer(uint64_t number) {
  trailer_ = number;
  return EncodeChunk(header_.id, number, ChunkKind::kTrailer,
                     EncodeSnapshotTrailer({number, records_, digest_.Digest()}));
}

StatusOr<std::unique_ptr<SnapshotSource>> SnapshotSource::Open(std::unique_ptr<Engine> checkpoint,
                                                               const Membership& membership,
                                                               uint64_t id) {
  const FamilyHandle kv = checkpoint->kv();
  std::string record;
  const rocksdb::Status status =
      checkpoint->db()->Get(rocksdb::ReadOptions(), kv.get(), AppliedKey(), &record);
  if (status.IsNotFound()) {
    return Status(Code::kFailedPrecondition,
                  "there is nothing to take a snapshot of: no entry was ever applied");
  }
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(status, "reading the applied record"));
  SnapshotHeader header;
  header.id = id;
  header.cluster = checkpoint->identity().cluster;
  RAFTKV_ASSIGN_OR_RETURN(header.applied, DecodeAppliedRecord(record));
  header.applied.layout = ValueLayout::kInline;
  RAFTKV_ASSIGN_OR_RETURN(const ClusterState cluster, ReadClusterState(checkpoint->db(), kv));
  header.membership = cluster.configuration.value_or(membership);
  header.bytes_expected = checkpoint->IntProperty(kv.get(), "rocksdb.estimate-live-data-size");
  return std::unique_ptr<SnapshotSource>(
      new SnapshotSource(std::move(checkpoint), std::move(header)));
}

StatusOr<bool> SnapshotSource::Next(std::string* chunk) {
  if (trailer_ && next_chunk_ > *trailer_) return false;
  RAFTKV_RETURN_IF_ERROR(Read(next_chunk_, chunk));
  ++next_chunk_;
  return true;
}

Status SnapshotSource::Rewind(uint64_t number) {
  if (number == next_chunk_) return Status::Ok();
  if (number > starts_.size()) {
    return {Code::kInvalidArgument, "snapshot: chunk " + std::to_string(number) +
                                        " was not read yet; the next one is " +
                                        std::to_string(next_chunk_)};
  }
  it_.reset();
  next_key_ = number == 0 ? "" : starts_[number - 1];
  next_chunk_ = number;
  return Status::Ok();
}

}  // namespace raftkv::store
