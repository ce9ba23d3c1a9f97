// Reads what is left of a backup file of raftkv's own format, and the state of a continuous backup.
#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/core.h>

#include "common/coding.h"
#include "store/records/mvcc.h"
#include "store/snapshot/snapshot_file.h"
#include "tools/salvage/remains/damaged_file.h"
#include "tools/salvage/remains/remains.h"
#include "tools/support/progress.h"
#include "tools/support/scratch.h"

namespace raftkv::tools::dump {
namespace {

constexpr uint64_t kLengthBytes = 4;
constexpr uint64_t kChunkHeadBytes = 13;

bool ConsumeIntactRecord(std::string_view* rest, FoundRecord* record) {
  std::string_view after = *rest;
  const bool is_intact = ConsumeLengthPrefixed(&after, &record->key) && !record->key.empty() &&
                         record->key.front() >= 'a' && record->key.front() <= 'z' &&
                         ConsumeLengthPrefixed(&after, &record->value) &&
                         store::CheckRecord(record->key, record->value).ok();
  if (is_intact) *rest = after;
  return is_intact;
}

// Each record has its own checksum, so a damaged chunk loses only some of them.
class ChunkCollector {
 public:
  explicit ChunkCollector(Remains* out)
      : out_(out), state_(std::make_unique<SortedRemains>(out->scratch + "/state")) {}

  Status Take(const store::Chunk& chunk) {
    is_at_end_ = chunk.kind == store::ChunkKind::kTrailer;
    if (chunk.kind == store::ChunkKind::kRecords) return TakeRecords(chunk.body);
    if (is_at_end_) return Status::Ok();
    RAFTKV_ASSIGN_OR_RETURN(const store::SnapshotHeader header,
                            store::DecodeSnapshotHeader(chunk.body));
    out_->history.cluster = header.cluster;

    return state_->Add({store::AppliedKey(), store::EncodeAppliedRecord(header.applied)});
  }

  // Takes the records at the start of `body`, and those that follow each other up to its end. What
  // lies between two damaged places could be part of a user's value, so the gap stays open over it.
  Status TakeRecords(std::string_view body) {
    FoundRecord record;
    while (ConsumeIntactRecord(&body, &record) && record.key >= next_key_) {
      if (std::exchange(is_in_gap_, false)) state_->AddGap({next_key_, std::string(record.key)});
      next_key_ = KeyAfter(record.key);
      RAFTKV_RETURN_IF_ERROR(state_->Add(record));
    }
    if (!body.empty()) is_in_gap_ = true;
    while (!body.empty()) {
      body.remove_prefix(1);
      const std::string_view candidate = body;
      while (ConsumeIntactRecord(&body, &record) && record.key >= next_key_) {
        if (body.empty()) return TakeRecords(candidate);
      }
      const bool is_behind_versions = next_key_ >= KeySpan::OfKind(store::kDataKind).to;
      for (std::string_view between = candidate.substr(0, candidate.size() - body.size());
           ConsumeIntactRecord(&between, &record);) {
        if (record.key < next_key_ ||
            (record.key.front() != store::kDataKind && !is_behind_versions))
          continue;
        RAFTKV_RETURN_IF_ERROR(state_->Add({record.key, record.value, Trust::kMaybeStale}));
      }
    }
    return Status::Ok();
  }

  void Skip() { is_in_gap_ = true; }
  bool is_at_end() const { return is_at_end_; }

  Status Finish() {
    if (is_in_gap_ || !is_at_end_) state_->AddGap({next_key_});
    RAFTKV_ASSIGN_OR_RETURN(out_->is_applied_current, state_->ReadApplied());
    out_->states.push_back(std::move(state_));
    return Status::Ok();
  }

 private:
  Remains* const out_;
  std::unique_ptr<SortedRemains> state_;
  std::string next_key_;
  bool is_in_gap_ = false;
  bool is_at_end_ = false;
};

// Finds the intact chunks of a file. Their checksums cover the snapshot's id, which only its header
// tells. Without that, a chunk counts if its number fits and its first record is intact.
class ChunkFinder {
 public:
  explicit ChunkFinder(const etcd::InputFile* file) : file_(file) {}

  // Moves `offset` to the next such chunk, and returns that. Or moves it to the end of the file.
  StatusOr<std::optional<store::Chunk>> Find(uint64_t* offset) {
    constexpr uint64_t kSearchBytes = 4096;
    std::string window;
    for (uint64_t searched = 0; *offset < file_->size(); ++*offset, ++searched) {
      if (searched % kSearchBytes == 0)
        RAFTKV_RETURN_IF_ERROR(file_->Read(*offset, 2 * kSearchBytes, &window));
      std::string_view head = std::string_view(window).substr(searched % kSearchBytes);
      uint32_t length = 0;
      uint32_t checksum = 0;
      uint64_t number = 0;
      ConsumeLittleEndian32(&head, &length);
      ConsumeLittleEndian32(&head, &checksum);
      ConsumeLittleEndian64(&head, &number);
      const bool may_be_chunk = length > kChunkHeadBytes && length <= file_->size() - *offset &&
                                length <= store::kSnapshotChunkBytesMax && number >= next_ &&
                                number <= next_ + 2 + searched / store::kSnapshotChunkBytes &&
                                head.front() >= 1 && head.front() <= 3 &&
                                (number > 0 || searched == 0);
      if (!may_be_chunk) continue;
      RAFTKV_RETURN_IF_ERROR(file_->Read(*offset + kLengthBytes, length, &bytes_));
      const store::Chunk chunk{number, static_cast<store::ChunkKind>(head.front()),
                               std::string_view(bytes_).substr(kChunkHeadBytes)};
      if (!IsIntact(chunk)) continue;
      next_ = number + 1;
      return std::optional(chunk);
    }
    return std::optional<store::Chunk>();
  }

 private:
  bool IsIntact(store::Chunk chunk) {
    if (const auto id = store::PeekSnapshotId(bytes_);
        chunk.number == 0 && id.ok() && store::DecodeChunk(*id, bytes_).ok())
      id_ = *id;
    if (id_) return store::DecodeChunk(*id_, bytes_).ok();
    if (chunk.kind == store::ChunkKind::kTrailer)
      return store::DecodeSnapshotTrailer(chunk.body).ok();
    FoundRecord record;
    return chunk.kind == store::ChunkKind::kRecords && ConsumeIntactRecord(&chunk.body, &record);
  }

  const etcd::InputFile* const file_;
  std::optional<uint64_t> id_;
  uint64_t next_ = 0;
  std::string bytes_;
};

// zstd can't go on after damage.
Status UnpackUntilDamage(const etcd::InputFile& file, NewFile* out) {
  store::ZstdReader reader;
  std::string piece;
  for (uint64_t offset = store::kCompressedSnapshotMagic.size(); offset < file.size();
       offset += piece.size()) {
    RAFTKV_RETURN_IF_ERROR(
        file.Read(offset, std::min<uint64_t>(64 << 10, file.size() - offset), &piece));
    const Status status =
        reader.Add(piece, [out](std::string_view bytes) { return out->Write(bytes); });
    if (status.code() == Code::kCorruption) break;
    RAFTKV_RETURN_IF_ERROR(status);
  }
  return Status::Ok();
}

}  // namespace

Status ReadSnapshotRemains(Remains* remains) {
  RAFTKV_ASSIGN_OR_RETURN(DamagedFile file, etcd::InputFile::Open(remains->path));
  file->ReadDamageAsZeros();
  std::string bytes;
  RAFTKV_RETURN_IF_ERROR(file->Read(0, store::kSnapshotFileMagic.size(), &bytes));
  if (bytes == store::kCompressedSnapshotMagic) {
    RAFTKV_ASSIGN_OR_RETURN(const auto unpacked, MakeScratchFile(remains->scratch));
    RAFTKV_RETURN_IF_ERROR(UnpackUntilDamage(*file, unpacked.get()));
    RAFTKV_ASSIGN_OR_RETURN(file, OpenDamagedFile(unpacked->path()));
  }
  Progress progress("reading " + remains->path, Progress::kBytes, file->size());
  ChunkCollector collector(remains);
  ChunkFinder finder(file.get());
  for (uint64_t offset = bytes.size(); offset < file->size() && !collector.is_at_end();
       progress.Set(offset)) {
    const uint64_t expected = offset;
    RAFTKV_ASSIGN_OR_RETURN(const std::optional<store::Chunk> chunk, finder.Find(&offset));
    if (offset > expected) {
      remains->Note(fmt::format("the chunk at offset {} is damaged", expected));
      const uint64_t body = std::min(offset, expected + kLengthBytes + kChunkHeadBytes);
      RAFTKV_RETURN_IF_ERROR(file->Read(
          body, std::min<uint64_t>(offset - body, store::kSnapshotChunkBytesMax), &bytes));
      RAFTKV_RETURN_IF_ERROR(collector.TakeRecords(bytes));
      if (bytes.size() < offset - body) collector.Skip();
    }
    if (!chunk) break;
    RAFTKV_RETURN_IF_ERROR(collector.Take(*chunk));
    offset += kLengthBytes + kChunkHeadBytes + chunk->body.size();
  }
  return collector.Finish();
}

Status ReadBackupRemains(const BackupChoice& choice, Remains* remains) {
  ChunkCollector collector(remains);
  const auto collect = [&](const backup::Series& series,
                           store::SnapshotSource* snapshot) -> Status {
    remains->history = series.label.history;
    for (std::string bytes; !collector.is_at_end();) {
      RAFTKV_RETURN_IF_ERROR(snapshot->Next(&bytes).status());
      RAFTKV_ASSIGN_OR_RETURN(const store::Chunk chunk,
                              store::DecodeChunk(snapshot->header().id, bytes));
      RAFTKV_RETURN_IF_ERROR(collector.Take(chunk));
    }
    return collector.Finish();
  };
  RAFTKV_ASSIGN_OR_RETURN(const Json source, ReadBackupState(choice, remains->scratch, collect));

  remains->Note(source.value("warnings", "") + "the backup's state is as of " +
                source.value("as_of", ""));
  return Status::Ok();
}

}  // namespace raftkv::tools::dump
