// Keeps very long keys out of the index of a table, part of which stays in memory.
//
// For each border between two blocks, the index holds what the keys on both sides have in common. Between
// two versions of a key, that is the whole key, which can be as large as a request. So keys with a long
// common beginning share a block, where that beginning is stored once.
#pragma once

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

 private:
  class Policy : public rocksdb::FlushBlockPolicy {
   public:
    // After `keys_max` keys, a block stores a whole key again.
    Policy(rocksdb::FlushBlockPolicy* by_size, size_t keys_max)
        : by_size_(by_size), keys_max_(keys_max) {}

    // Returns whether the record begins a new block.
    bool Update(const rocksdb::Slice& key, const rocksdb::Slice& value) override {
      if (key.size() < kLongKeyBytes) return by_size_->Update(key, value);
      const size_t shared = key.difference_offset(last_long_key_);
      last_long_key_.assign(key.data(), key.size());
      const size_t own = key.size() - shared + value.size();
      if (own < shared && ++keys_ < keys_max_) return false;
      keys_ = 0;
      return by_size_->Update(key, value);
    }

   private:
    const std::unique_ptr<rocksdb::FlushBlockPolicy> by_size_;
    const size_t keys_max_;
    size_t keys_ = 0;
    std::string last_long_key_;
  };
};

}  // namespace raftkv::store
