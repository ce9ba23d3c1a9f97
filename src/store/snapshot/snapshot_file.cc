#include "store/snapshot/snapshot_file.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <future>
#include <utility>

#include "common/coding.h"
#include "store/snapshot/sha256.h"
#include "store/snapshot/snapshot_check.h"

namespace raftkv::store {
namespace {

constexpr std::string_view kMagic = kSnapshotFileMagic;
constexpr uint64_t kAlignment = 512;
constexpr size_t kLengthBytes = 4;
constexpr char kForeignFile[] = "it does not start as a snapshot of raftkv does";

// Returns the length 0 and the padding, for a file whose chunks end at `offset`.
std::string ZerosAt(uint64_t offset) {
  const uint64_t padding = (kAlignment - (offset + kLengthBytes) % kAlignment) % kAlignment;
  return std::string(kLengthBytes + padding, '\0');
}

uint32_t DecodeLength(std::string_view bytes) {
  uint32_t length = 0;
  ConsumeLittleEndian32(&bytes, &length);
  return length;
}

// Work beside a full chunk is worth a thread, if one can be had.
std::launch LaunchPolicyFor(std::string_view chunk) {
  if (chunk.size() < kSnapshotChunkBytes) return std::launch::deferred;
  return std::launch::async | std::launch::deferred;
}

// Gives the file to `reader`, in pieces of `piece_bytes`, until it ends or `is_enough` returns true
// for the size of the last piece.
Status Feed(const std::string& path, size_t piece_bytes, SnapshotFileReader* reader,
            const std::function<bool(size_t)>& is_enough) {
  std::error_code error;
  const uint64_t size = std::filesystem::file_size(path, error);
  if (error) return {Code::kIoError, "opening " + path + ": " + error.message()};
  std::ifstream in(path, std::ios::binary);
  if (!in.is_open()) return SystemError("read " + path);
  std::string piece;
  for (uint64_t offset = 0; offset < size; offset += piece.size()) {
    piece.resize(std::min<uint64_t>(piece_bytes, size - offset));
    if (!in.read(piece.data(), static_cast<std::streamsize>(piece.size()))) {
      if (!in.eof()) return SystemError("read " + path);
      return {Code::kIoError, "reading " + path + " at offset " + std::to_string(offset)};
    }
    RAFTKV_RETURN_IF_ERROR(reader->Add(piece));
    if (is_enough(piece.size())) break;
  }
  return Status::Ok();
}

}  // namespace

void SnapshotFileWriter::Count(std::string_view bytes) {
  digest_.Update(bytes);
  bytes_ += bytes.size();
}

Status SnapshotFileWriter::WriteFrom(uint64_t first, const WritePiece& write) {
  // The source may have read one chunk more.
  if (first > chunks_) return BadSnapshot("chunk " + std::to_string(first) + " was not read yet");
  RAFTKV_RETURN_IF_ERROR(source_->Rewind(first));
  if (bytes_ == 0) Count(kMagic);
  if (first == 0) RAFTKV_RETURN_IF_ERROR(write(kMagic));
  std::string chunk;
  std::string next;
  RAFTKV_ASSIGN_OR_RETURN(bool more, source_->Next(&next));
  for (uint64_t number = first; more; ++number) {
    chunk.swap(next);
    // `write` mostly waits for the network.
    auto read = std::async(LaunchPolicyFor(chunk), [&] { return source_->Next(&next); });
    std::string length;
    AppendLittleEndian32(&length, static_cast<uint32_t>(chunk.size()));
    if (number == chunks_) {
      Count(length);
      Count(chunk);
      ++chunks_;
    }
    Status written = write(length);
    if (written.ok()) written = write(chunk);
    // An error of the source comes first, because the transfer can't go on after it.
    RAFTKV_ASSIGN_OR_RETURN(more, read.get());
    RAFTKV_RETURN_IF_ERROR(written);
  }
  if (end_.empty()) {
    end_ = ZerosAt(bytes_);
    Count(end_);
  }
  RAFTKV_RETURN_IF_ERROR(write(end_));
  return write(digest_.Digest());
}

Status WriteSnapshotFile(SnapshotSource* source, const WritePiece& write) {
  return SnapshotFileWriter(source).WriteFrom(0, write);
}

SnapshotFileReader::SnapshotFileReader(std::string name, SnapshotSink* sink)
    : name_(std::move(name)), sink_(sink) {
  if (sink_ != nullptr) sink_->SkipDigest();
}

void SnapshotFileReader::AcceptQuickDigest() {
  quick_digest_.emplace(DigestKind::kQuick);
  own_check_.SkipDigest();
}

Status SnapshotFileReader::Damaged(uint64_t offset, const std::string& what) const {
  return {Code::kCorruption, "the snapshot file " + name_ + " is damaged at offset " +
                                 std::to_string(offset) + ": " + what};
}

// Returns the size of the next part. The file's end stays in partial_ for Finish, so one byte more
// than it has is wanted.
size_t SnapshotFileReader::BytesWanted() const {
  if (offset_ == 0) return kMagic.size();
  if (length_.empty()) return kLengthBytes;
  const uint32_t length = DecodeLength(length_);
  return length != 0 ? length : ZerosAt(offset_).size() - kLengthBytes + kSha256Bytes + 1;
}

Status SnapshotFileReader::Add(std::string_view bytes) {
  if (offset_ == 0 && !zstd_) {
    const std::string_view rest_of_magic = bytes.substr(0, kMagic.size() - partial_.size());
    bytes.remove_prefix(rest_of_magic.size());
    RAFTKV_RETURN_IF_ERROR(AddUnpacked(rest_of_magic));
  }
  if (!zstd_) return AddUnpacked(bytes);
  Status added;
  const Status unpacked =
      zstd_->Add(bytes, [&](std::string_view piece) { return added = AddUnpacked(piece); });
  return added.ok() && !unpacked.ok() ? Damaged(offset_, unpacked.message()) : added;
}

Status SnapshotFileReader::AddUnpacked(std::string_view bytes) {
  while (!bytes.empty()) {
    const size_t wanted = BytesWanted();
    const std::string_view piece = bytes.substr(0, wanted - partial_.size());
    bytes.remove_prefix(piece.size());
    partial_.append(piece);
    if (partial_.size() < wanted) break;
    RAFTKV_RETURN_IF_ERROR(Take(partial_));
    partial_.clear();
  }
  return Status::Ok();
}

Status SnapshotFileReader::Take(std::string_view part) {
  if (offset_ == 0) {
    if (part == kCompressedSnapshotMagic && !zstd_) {
      zstd_.emplace();
      return Status::Ok();
    }
    if (part != kMagic) return Damaged(0, kForeignFile);
    Hash(part);
  } else if (length_.empty()) {
    length_ = part;
    const bool fits = DecodeLength(length_) <= kSnapshotChunkBytesMax;
    return fits ? Status::Ok() : Damaged(offset_, "a chunk is too large");
  } else if (DecodeLength(length_) == 0) {
    return Finish().status();
  } else {
    RAFTKV_RETURN_IF_ERROR(TakeChunk(part));
  }
  offset_ += std::exchange(length_, {}).size() + part.size();
  return Status::Ok();
}

void SnapshotFileReader::Hash(std::string_view part) {
  for (const std::string_view bytes : {std::string_view(length_), part}) {
    digest_.Update(bytes);
    if (quick_digest_) quick_digest_->Update(bytes);
  }
}

Status SnapshotFileReader::TakeChunk(std::string_view chunk) {
  // Hashing can take as long as all the rest.
  std::future<void> hashed = std::async(LaunchPolicyFor(chunk), [this, chunk] { Hash(chunk); });
  Status status = sink_ != nullptr ? sink_->Add(chunk) : own_check_.Add(chunk, nullptr);
  hashed.get();
  return status.code() == Code::kInvalidArgument ? Damaged(offset_, status.message()) : status;
}

uint64_t SnapshotFileReader::DropPartialChunk() {
  length_.clear();
  partial_.clear();
  return offset_;
}

StatusOr<SnapshotFileInfo> SnapshotFileReader::Finish() const {
  if (offset_ == 0) return Damaged(0, kForeignFile);
  const uint64_t next = offset_ + length_.size();
  if (length_.empty() || DecodeLength(length_) != 0) return Damaged(next, "it ends too early");
  if (const Status status = check().Finish(); !status.ok()) return Damaged(next, status.message());
  const std::string zeros = ZerosAt(offset_);
  const std::string end = length_ + partial_;
  const uint64_t size = offset_ + zeros.size() + kSha256Bytes;
  if (offset_ + end.size() < size) return Damaged(next, "it ends too early");
  if (!end.starts_with(zeros)) {
    return Damaged(next, "there is something between its last chunk and its digest");
  }
  SnapshotFileInfo info{check().header(), check().records(), check().keys(), size,
                        digest_.Digest(zeros)};
  const std::string found = end.substr(zeros.size(), kSha256Bytes);
  if (found != info.digest && !(quick_digest_ && found == quick_digest_->Digest(zeros))) {
    return Damaged(size, "its contents do not have the digest at its end");
  }
  if (offset_ + end.size() > size) return Damaged(size, "there is something behind its digest");
  if (zstd_ && !zstd_->is_at_end()) return Damaged(size, "it ends too early");
  return info;
}

StatusOr<SnapshotFileInfo> ReadSnapshotFile(const std::string& path, SnapshotSink* sink,
                                            const std::function<void(size_t)>& on_read) {
  SnapshotFileReader reader(path, sink);
  RAFTKV_RETURN_IF_ERROR(Feed(path, 256 << 10, &reader, [&on_read](size_t bytes) {
    if (on_read) on_read(bytes);
    return false;
  }));
  return reader.Finish();
}

StatusOr<SnapshotHeader> ReadSnapshotFileHeader(const std::string& path) {
  SnapshotFileReader reader(path, nullptr);
  const auto has_header = [&reader] { return reader.check().next_chunk() > 0; };
  RAFTKV_RETURN_IF_ERROR(Feed(path, 4 << 10, &reader, [&](size_t) { return has_header(); }));
  if (!has_header()) return reader.Finish().status();
  return reader.check().header();
}

}  // namespace raftkv::store
