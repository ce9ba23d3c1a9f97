// Keeps long keys out of the index of a table, whose top level is read in one piece.
//
// For each border between two blocks, the index holds what the keys on both sides have in common. Between
// two versions of a key, that is the whole key, which can be as large as a request. So keys with a long
// common beginning share a block, where that beginning is stored once.
#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>

#include <rocksdb/flush_block_policy.h>
#include <rocksdb/table.h>

#include "store/engine/long_keys.h"

namespace raftkv::store {

// It keeps the name of RocksDB's usual policy, so that ldb can read the OPTIONS file.
class LongKeyBlocks : public rocksdb::FlushBlockBySizePolicyFactory {
 public:
  rocksdb::FlushBlockPolicy* NewFlushBlockPolicy(
      const rocksdb::BlockBasedTableOptions& options,
      const rocksdb::BlockBuilder& block) const override {
    return new Policy(FlushBlockBySizePolicyFactory::NewFlushBlockPolicy(options, block),
                      static_cast<size_t>(options.block_restart_interval));
  }

  // Returns how many bytes of long keys are in the index of the table that this thread is writing.
  static size_t index_bytes() { return index_bytes_; }

 private:
  class Policy : public rocksdb::FlushBlockPolicy {
   public:
    // After `restart_keys` keys, a block stores a whole key again.
    Policy(rocksdb::FlushBlockPolicy* by_size, size_t restart_keys)
        : by_size_(by_size), restart_keys_(restart_keys) {}
    ~Policy() override { index_bytes_ = 0; }

    // Returns whether the record begins a new block.
    bool Update(const rocksdb::Slice& key, const rocksdb::Slice& value) override {
      size_t shared = 0;
      if (key.size() >= kKeyBytesMin) {
        shared = key.difference_offset(last_long_key_);
        last_long_key_.assign(key.data(), key.size());
      }
      // The largest keys stay together for as long as that costs no second copy.
      const bool is_free = keys_ < restart_keys_ && key.size() + value.size() < 2 * shared;
      // Blocks of very long keys grow with the index, so that both grow only with the root of their number.
      const size_t bytes_max =
          std::max(kBlockBytesMax, shared < kLongKeyBytes ? 0 : index_bytes_ / 2);
      const bool is_early = bytes_ < std::min(kBlockPerIndexByte * shared, bytes_max);
      // They begin a block, so that the small keys before them don't use up that room.
      const bool is_first = keys_ > 0 && key.size() > kBlockBytesMax && key.size() > 2 * shared;
      const bool begins_block = is_first || (!is_free && !is_early && by_size_->Update(key, value));
      if (begins_block) {
        keys_ = bytes_ = 0;
        index_bytes_ += shared;
      }
      bytes_ += key.size() + value.size() - (keys_++ % restart_keys_ == 0 ? 0 : shared);
      return begins_block;
    }

   private:
    static constexpr size_t kKeyBytesMin = 256;
    static constexpr size_t kBlockPerIndexByte = 32;
    static constexpr size_t kBlockBytesMax = 128 << 10;

    const std::unique_ptr<rocksdb::FlushBlockPolicy> by_size_;
    const size_t restart_keys_;
    // These two are about the open block.
    size_t keys_ = 0;
    size_t bytes_ = 0;
    std::string last_long_key_;
  };

  static inline thread_local size_t index_bytes_ = 0;
};

}  // namespace raftkv::store
