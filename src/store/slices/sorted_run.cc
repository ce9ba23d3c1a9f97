#include "store/slices/sorted_run.h"

#include <algorithm>
#include <utility>

#include <zstd.h>

#include "common/check.h"
#include "common/coding.h"
#include "common/crc32c.h"
#include "common/progress/work_meter.h"
#include "store/slices/state_write.h"

namespace raftkv::store {
namespace {

RunRecord ConsumeRunRecord(std::string_view* records) {
  RunRecord record;
  RAFTKV_CHECK(
      ConsumeLengthPrefixed(records, &record.key) && ConsumeLengthPrefixed(records, &record.value),
      "a block of a run is cut off");
  return record;
}

}  // namespace

SortedRun::SortedRun(rocksdb::Env* env, std::string path, size_t block_bytes)
    : env_(env), path_(std::move(path)), block_bytes_(block_bytes) {
  rocksdb::EnvOptions options;
  options.use_mmap_writes = false;
  CheckStateWritten(env_->NewWritableFile(path_, &writer_, options));
  CheckStateWritten(env_->NewRandomAccessFile(path_, &reader_, options));
}

void SortedRun::Append(const RunRecord& record) {
  last_record_at_ = open_block_.size();
  AppendLengthPrefixed(&open_block_, record.key);
  AppendLengthPrefixed(&open_block_, record.value);
  if (open_block_.size() >= block_bytes_) EndBlock();
}

// Blocks are compressed because large deletes are most likely when the disk is nearly full.
void SortedRun::EndBlock() {
  constexpr int kFastLevel = -5;
  if (open_block_.empty()) return;
  std::string_view last = std::string_view(open_block_).substr(last_record_at_);
  last_key_ = ConsumeRunRecord(&last).key;
  std::string stored(ZSTD_compressBound(open_block_.size()), '\0');
  const size_t size = ZSTD_compress(stored.data(), stored.size(), open_block_.data(),
                                    open_block_.size(), kFastLevel);
  RAFTKV_CHECK(ZSTD_isError(size) == 0, ZSTD_getErrorName(size));
  stored.resize(size);
  CheckStateWritten(writer_->Append(stored));
  CheckStateWritten(writer_->Flush());
  const uint64_t offset = blocks_.empty() ? 0 : blocks_.back().offset + blocks_.back().stored_bytes;
  blocks_.push_back(
      {offset, size, open_block_.size(), Crc32c(stored), last_key_.substr(0, kKeyHeadBytes)});
  open_block_.clear();
  if (open_block_.capacity() > 4 * block_bytes_) open_block_.shrink_to_fit();
  MeteredWork::NoteProgress(WorkKind::kApply);
}

void SortedRun::Remove() {
  writer_.reset();
  reader_.reset();
  CheckStateWritten(env_->DeleteFile(path_));
}

void SortedRun::Read(const Block& block, std::string* records) const {
  std::string buffer(block.stored_bytes, '\0');
  rocksdb::Slice stored;
  CheckStateWritten(reader_->Read(block.offset, buffer.size(), &stored, buffer.data()));
  records->resize(block.bytes);
  if (Crc32c(stored.ToStringView()) != block.checksum ||
      ZSTD_decompress(records->data(), block.bytes, stored.data(), stored.size()) != block.bytes) {
    CheckStateWritten(rocksdb::Status::Corruption(path_, "it differs from what was written"));
  }
  MeteredWork::NoteProgress(WorkKind::kApply);
}

size_t SortedRun::FindBlock(std::string_view key) const {
  if (key > last_key_) return blocks_.size();
  const auto ends_below = [&](const Block& block) {
    const std::string& head = block.last_key_head;
    if (head.size() < kKeyHeadBytes || !key.starts_with(head)) return head < key;
    std::string records;
    Read(block, &records);
    RunRecord last;
    for (std::string_view rest = records; !rest.empty();) last = ConsumeRunRecord(&rest);
    return last.key < key;
  };
  return static_cast<size_t>(std::ranges::partition_point(blocks_, ends_below) - blocks_.begin());
}

RunReader::RunReader(std::span<const SortedRun> runs, std::string_view from)
    : positions_(runs.size()) {
  for (size_t i = 0; i < runs.size(); ++i) {
    Position& position = positions_[i];
    position.run = &runs[i];
    position.next_block = runs[i].FindBlock(from);
    do {
      Step(&position);
    } while (position.run != nullptr && position.record.key < from);
  }
}

void RunReader::Step(Position* position) {
  if (position->rest.empty()) {
    if (position->next_block == position->run->blocks_.size()) {
      position->run = nullptr;
      return;
    }
    position->run->Read(position->run->blocks_[position->next_block++], &position->block);
    position->rest = position->block;
  }
  position->record = ConsumeRunRecord(&position->rest);
}

const RunRecord* RunReader::Next() {
  if (returned_ != nullptr) Step(std::exchange(returned_, nullptr));
  for (Position& position : positions_) {
    if (position.run == nullptr) continue;
    const int order =
        returned_ == nullptr ? -1 : position.record.key.compare(returned_->record.key);
    if (order == 0) Step(returned_);
    if (order <= 0) returned_ = &position;
  }
  return returned_ == nullptr ? nullptr : &returned_->record;
}

}  // namespace raftkv::store
