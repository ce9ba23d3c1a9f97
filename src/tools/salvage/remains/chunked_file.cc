#include "tools/salvage/remains/chunked_file.h"

#include <optional>
#include <utility>

#include "store/files/wal_format.h"
#include "tools/salvage/remains/damaged_file.h"

namespace raftkv::tools::dump {
namespace {

// Only recycled files have their number in their chunks, and raftkv recycles none.
constexpr uint64_t kAnyFileNumber = 0;

bool IsUnusedFrom(std::string_view block, size_t at) {
  return at + store::kWalChunkHeaderBytes > block.size() ||
         block.find_first_not_of('\0', at) == block.npos;
}

// A user's value may hold chunks too. The real ones follow each other up to the end of the block.
size_t FindNextChunk(std::string_view block, size_t from) {
  while (const auto found = store::FindIntactWalChunk(block, from, kAnyFileNumber)) {
    for (from = *found;;) {
      if (IsUnusedFrom(block, from)) return *found;
      const store::WalChunk chunk = store::ReadWalChunk(block, from, kAnyFileNumber);
      if (chunk.error != store::WalChunkError::kNone) break;
      from += chunk.bytes;
    }
  }
  return block.size();
}

class ChunkJoiner {
 public:
  ChunkJoiner(const std::function<Status(std::string_view)>& on_record,
              const std::function<void(uint64_t)>& on_damage)
      : on_record_(on_record), on_damage_(on_damage) {}

  Status ReadBlock(std::string_view block, uint64_t base) {
    size_t at = 0;
    while (!IsUnusedFrom(block, at)) {
      if (zeros_) Damaged(*std::exchange(zeros_, std::nullopt));
      const store::WalChunk chunk = store::ReadWalChunk(block, at, kAnyFileNumber);
      if (chunk.error == store::WalChunkError::kNone) {
        RAFTKV_RETURN_IF_ERROR(Take(chunk, base + at));
        at += chunk.bytes;
      } else {
        Damaged(base + at);
        at = FindNextChunk(block, at);
      }
    }
    if (!zeros_ && at + store::kWalChunkHeaderBytes <= block.size()) zeros_ = base + at;
    return Status::Ok();
  }

  void Finish(uint64_t size) {
    if (is_in_record_) Damaged(zeros_.value_or(size));
  }

 private:
  Status Take(const store::WalChunk& chunk, uint64_t offset) {
    const bool is_whole = chunk.type == store::WalChunkType::kFull;
    const bool starts = is_whole || chunk.type == store::WalChunkType::kFirst;
    // The start of this record, or the end of the one before, is lost.
    if (starts == is_in_record_) Damaged(offset);
    if (!starts && !is_in_record_) return Status::Ok();
    if (starts) record_.clear();
    record_.append(chunk.payload);
    is_in_record_ = !is_whole && chunk.type != store::WalChunkType::kLast;
    if (is_in_record_) return Status::Ok();
    is_in_damage_ = false;
    return on_record_(record_);
  }

  void Damaged(uint64_t offset) {
    is_in_record_ = false;
    if (!std::exchange(is_in_damage_, true)) on_damage_(offset);
  }

  const std::function<Status(std::string_view)>& on_record_;
  const std::function<void(uint64_t)>& on_damage_;
  bool is_in_record_ = false;
  bool is_in_damage_ = false;
  std::optional<uint64_t> zeros_;  // where zeros begin that may be the rest of the file
  std::string record_;
};

}  // namespace

Status ReadChunkedFile(const std::string& path,
                       const std::function<Status(std::string_view)>& on_record,
                       const std::function<void(uint64_t)>& on_damage) {
  RAFTKV_ASSIGN_OR_RETURN(const DamagedFile file, OpenDamagedFile(path));
  if (!file) {
    on_damage(0);
    return Status::Ok();
  }
  ChunkJoiner joiner(on_record, on_damage);
  std::string block;
  for (uint64_t base = 0; base < file->size(); base += block.size()) {
    RAFTKV_RETURN_IF_ERROR(file->Read(base, store::kWalBlockBytes, &block));
    RAFTKV_RETURN_IF_ERROR(joiner.ReadBlock(block, base));
  }
  joiner.Finish(file->size());
  return Status::Ok();
}

}  // namespace raftkv::tools::dump
