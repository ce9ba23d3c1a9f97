// Keeps records in key order in a temporary file, and reads several such files as one.
//
// RocksDB's own tables don't fit here: one can't be read while it grows, and its reader hides deletions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <rocksdb/env.h>

namespace raftkv::store {

struct RunRecord {
  std::string_view key;
  std::string_view value;

  // Every stored record has a header, so an empty value is free to mean this.
  bool is_deletion() const { return value.empty(); }
};

// The file is never synced, because a restart applies the entry again. All functions end the process
// on an error of the disk, as the apply thread does.
class SortedRun {
 public:
  SortedRun(rocksdb::Env* env, std::string path, size_t block_bytes);

  // `record` must have a higher key than all earlier ones.
  void Append(const RunRecord& record);
  // Makes all appended records readable.
  void EndBlock();
  // Returns the highest key that is readable.
  const std::string& last_key() const { return last_key_; }
  // Deletes the file. Nothing may use the run afterwards.
  void Remove();

  // How many rounds of merging have made this run.
  int merges = 0;

 private:
  friend class RunReader;

  // Keys can be as large as a request, so memory holds only this much of each block's last one.
  static constexpr size_t kKeyHeadBytes = 256;

  struct Block {
    uint64_t offset = 0;
    size_t stored_bytes = 0;
    size_t bytes = 0;
    uint32_t checksum = 0;
    std::string last_key_head;
  };

  void Read(const Block& block, std::string* records) const;
  // Returns the first block whose last key is at least `key`, or the number of blocks.
  size_t FindBlock(std::string_view key) const;

  rocksdb::Env* env_;
  std::string path_;
  size_t block_bytes_;
  std::unique_ptr<rocksdb::WritableFile> writer_;
  std::unique_ptr<rocksdb::RandomAccessFile> reader_;
  std::vector<Block> blocks_;
  std::string open_block_;
  size_t last_record_at_ = 0;  // in open_block_
  std::string last_key_;
};

// Reads runs in key order, with one block of each in memory. If several have a key, the last one counts.
class RunReader {
 public:
  // Begins at the first key that is at least `from`. The runs must not change while they are read.
  RunReader(std::span<const SortedRun> runs, std::string_view from);
  RunReader(const RunReader&) = delete;
  RunReader& operator=(const RunReader&) = delete;

  // Returns the next record, which is valid until the next call, or null at the end.
  const RunRecord* Next();

 private:
  struct Position {
    const SortedRun* run = nullptr;  // null at its end
    size_t next_block = 0;
    std::string block;
    std::string_view rest;
    RunRecord record;
  };

  static void Step(Position* position);

  std::vector<Position> positions_;
  Position* returned_ = nullptr;
};

}  // namespace raftkv::store
