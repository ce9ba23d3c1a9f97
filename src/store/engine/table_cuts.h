// Lets a merge end its tables at chosen keys. By size alone, RocksDB can't split a single block, and
// even one block may span more of the level below than a full disk can copy at once.
//
// It also ends a table whose index has filled up with long keys. RocksDB holds about seven copies of
// them until the table is finished.
#pragma once

#include <memory>
#include <span>
#include <string>

#include <rocksdb/sst_partitioner.h>

#include "store/engine/long_key_blocks.h"
#include "store/engine/long_keys.h"

namespace raftkv::store {

// In the OPTIONS file it appears as RocksDB's own class with no prefix, so that ldb can read the file.
class TableCuts : public rocksdb::SstPartitionerFixedPrefixFactory {
 public:
  TableCuts() : SstPartitionerFixedPrefixFactory(0) {}

  // Merges on this thread begin a new table after each of `keys`, which must be sorted, and live until
  // the next call.
  static void SetForThread(std::span<const std::string> keys) { of_thread_ = keys; }

  std::unique_ptr<rocksdb::SstPartitioner> CreatePartitioner(
      const rocksdb::SstPartitioner::Context& /*context*/) const override {
    return std::make_unique<Cutter>();
  }

 private:
  class Cutter : public rocksdb::SstPartitioner {
   public:
    const char* Name() const override { return "raftkv.TableCuts"; }
    rocksdb::PartitionerResult ShouldPartition(const rocksdb::PartitionerRequest& keys) override {
      while (!cuts_.empty() && keys.prev_user_key->compare(cuts_.front()) > 0)
        cuts_ = cuts_.subspan(1);
      const bool is_past = !cuts_.empty() && keys.current_user_key->compare(cuts_.front()) > 0;
      return is_past || EndsFullIndex(keys) ? rocksdb::kRequired : rocksdb::kNotRequired;
    }
    bool CanDoTrivialMove(const rocksdb::Slice& /*first*/,
                          const rocksdb::Slice& /*last*/) override {
      return true;
    }

   private:
    static bool EndsFullIndex(const rocksdb::PartitionerRequest& keys) {
      constexpr size_t kIndexBytesMax = 1 << 20;
      // A long key at the end of a table would take its memory for good (long_keys.h).
      return LongKeyBlocks::index_bytes() >= kIndexBytesMax &&
             keys.prev_user_key->size() < kLongKeyBytes &&
             keys.current_user_key->size() < kLongKeyBytes;
    }

    std::span<const std::string> cuts_ = of_thread_;
  };

  static inline thread_local std::span<const std::string> of_thread_;
};

}  // namespace raftkv::store
