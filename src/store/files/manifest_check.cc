#include "store/files/manifest_check.h"

#include <algorithm>
#include <filesystem>
#include <optional>
#include <set>
#include <string_view>

#include "common/crc32c.h"
#include "common/errors/remedies.h"
#include "common/mutation.h"
#include "store/files/engine_files.h"
#include "store/files/manifest_edit.h"
#include "store/files/wal_format.h"

namespace raftkv::store {
namespace {

std::string_view Block(std::string_view file, uint64_t base) {
  return file.substr(base, kWalBlockBytes);
}

// The offset of an intact chunk behind `offset`.
std::optional<uint64_t> FindBehind(std::string_view file, uint64_t offset, uint64_t number) {
  uint64_t base = offset - offset % kWalBlockBytes;
  size_t from = offset - base + 1;
  for (; base < file.size(); base += kWalBlockBytes, from = 0) {
    const std::string_view block = Block(file, base);
    if (from >= block.size()) continue;
    if (const auto found = FindIntactWalChunk(block, from, number)) return base + *found;
  }
  return std::nullopt;
}

// Whether the checksum in the header of the chunk that `bytes` starts with is right for some other
// length or type: then its payload was written to the end, and its header is what is damaged.
bool IsCompleteUnderAnotherHeader(std::string_view bytes) {
  if (bytes.size() < kWalChunkHeaderBytes) return false;
  uint32_t stored = 0;
  for (int i = 3; i >= 0; --i) stored = (stored << 8) | static_cast<uint8_t>(bytes[i]);
  const std::string_view payload = bytes.substr(kWalChunkHeaderBytes);
  for (const char type : {1, 2, 3, 4}) {  // full, first, middle, last
    uint32_t crc = Crc32c(std::string_view(&type, 1));
    if (MaskCrc(crc) == stored) return true;
    for (size_t i = 0; i < payload.size(); ++i) {
      crc = ExtendCrc32c(crc, payload.substr(i, 1));
      if (MaskCrc(crc) == stored) return true;
    }
  }
  return false;
}

Status Damaged(const std::string& path, uint64_t offset, const std::string& why) {
  return Status(Code::kCorruption,
                "the list of the database's files, " + path + ", is damaged at offset " +
                    std::to_string(offset) + ": " + why +
                    ". RocksDB would open an older state as if it were whole: " + kDamageRemedy);
}

// Returns whether the damaged chunk at `offset` has nothing but zeros in one of its sectors.
bool HasUnwrittenSector(std::string_view file, uint64_t offset) {
  constexpr uint64_t kSector = 512;
  if (file.size() - offset < kWalChunkHeaderBytes) return false;
  const uint64_t length =
      static_cast<uint8_t>(file[offset + 4]) + 256u * static_cast<uint8_t>(file[offset + 5]);
  const uint64_t end = std::min<uint64_t>(file.size(), offset + kWalChunkHeaderBytes + length);
  for (uint64_t at = offset; at < end; at += kSector - at % kSector) {
    if (file.substr(at, kSector - at % kSector).find_first_not_of('\0') == file.npos) return true;
  }
  return false;
}

// One append may hold several records. These name the same next file.
bool IsRestOfOneAppend(const ManifestFile& manifest, uint64_t offset) {
  std::set<uint64_t> next_files;
  while (const auto found = FindBehind(manifest.bytes, offset, manifest.number)) {
    const uint64_t in_block = *found % kWalBlockBytes;
    const WalChunk chunk =
        ReadWalChunk(Block(manifest.bytes, *found - in_block), in_block, manifest.number);
    const uint64_t next = DecodeManifestEdit(chunk.payload).next_file;
    if (chunk.type == WalChunkType::kFull && next != 0) next_files.insert(next);
    if (next_files.size() > 1) return false;
    offset = *found + chunk.bytes - 1;
  }
  return true;
}

// Returns whether the oldest WAL file that the intact records need is still there.
bool HasOldestWal(const ManifestFile& manifest, rocksdb::Env* env) {
  uint64_t oldest_wal = 0;
  uint64_t next_file = 0;  // the first that is named together with it, or later
  WalkEdits(manifest, [&](const ManifestEdit& edit) {
    if (edit.oldest_wal > oldest_wal || next_file == 0) next_file = edit.next_file;
    oldest_wal = std::max(oldest_wal, edit.oldest_wal);
  });
  // A flush names the file itself. A start, which also begins a new MANIFEST, names a lower bound.
  const uint64_t end = oldest_wal > manifest.number ? oldest_wal + 1 : next_file;
  const auto files = WalFiles(std::filesystem::path(manifest.path).parent_path(), env);
  return files.ok() && std::ranges::any_of(*files, [&](const WalFile& file) {
           return file.number >= oldest_wal && file.number < end;
         });
}

}  // namespace

std::optional<uint64_t> FindTornAppend(const ManifestFile& manifest, rocksdb::Env* env) {
  if (Mutated(Mutation::kTornManifestRefused)) return std::nullopt;
  const std::optional<ManifestStop> stop = WalkChunks(manifest, [](const WalChunk&) {});
  const bool is_torn = stop && HasUnwrittenSector(manifest.bytes, stop->offset) &&
                       IsRestOfOneAppend(manifest, stop->offset) && HasOldestWal(manifest, env);
  return is_torn ? std::optional(stop->offset) : std::nullopt;
}

Status CheckManifest(const std::string& db_path, rocksdb::Env* env) {
  const std::optional<ManifestFile> manifest = ReadManifest(db_path, env);
  if (!manifest) return Status::Ok();
  const std::string& path = manifest->path;
  const std::string_view bytes = manifest->bytes;
  const std::optional<ManifestStop> stop = WalkChunks(*manifest, [](const WalChunk&) {});
  if (!stop || FindTornAppend(*manifest, env)) return Status::Ok();
  if (const auto intact = FindBehind(bytes, stop->offset, manifest->number)) {
    return Damaged(path, stop->offset,
                   "intact records follow, the first at offset " + std::to_string(*intact));
  }
  if (stop->error == WalChunkError::kBadChecksum || stop->error == WalChunkError::kUnknownType) {
    return Damaged(path, stop->offset, "the last record's checksum does not match");
  }
  if (IsCompleteUnderAnotherHeader(bytes.substr(stop->offset))) {
    return Damaged(path, stop->offset, "the last record is whole, but its header is not");
  }
  return Status::Ok();
}

}  // namespace raftkv::store
