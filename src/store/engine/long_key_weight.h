// Adds up the long keys of each table, so that a node can refuse more of them than it could merge.
//
// While a merge writes a table, RocksDB holds about seven copies of its index, which has a long key
// for each block of its versions (long_key_blocks.h). Ending the table early would keep twenty copies
// for good (long_keys.h). So that memory can only be bounded by what is stored.
#pragma once

#include <cstdint>
#include <cstdlib>
#include <string>

#include <rocksdb/table_properties.h>

#include "store/engine/long_keys.h"

namespace raftkv::store {

class LongKeyWeigher : public rocksdb::TablePropertiesCollectorFactory {
 public:
  // Returns the sum of WeightOfKey over a table's records, or 0 if it was written without that sum.
  static uint64_t WeightOf(const rocksdb::TableProperties& table) {
    const auto found = table.user_collected_properties.find(kProperty);
    if (found == table.user_collected_properties.end()) return 0;
    return std::strtoull(found->second.c_str(), nullptr, 10);
  }

  const char* Name() const override { return kProperty; }
  rocksdb::TablePropertiesCollector* CreateTablePropertiesCollector(Context /*context*/) override {
    return new Sum();
  }

 private:
  static constexpr char kProperty[] = "raftkv.long_key_weight";

  class Sum : public rocksdb::TablePropertiesCollector {
   public:
    const char* Name() const override { return kProperty; }
    // Deletion markers are left out, or a compaction would add to the sum before it lowers it.
    rocksdb::Status AddUserKey(const rocksdb::Slice& key, const rocksdb::Slice& /*value*/,
                               rocksdb::EntryType type, rocksdb::SequenceNumber /*sequence*/,
                               uint64_t /*file_bytes*/) override {
      if (type == rocksdb::kEntryPut || type == rocksdb::kEntryBlobIndex)
        weight_ += WeightOfKey(key.size());
      return rocksdb::Status::OK();
    }
    rocksdb::Status Finish(rocksdb::UserCollectedProperties* properties) override {
      if (weight_ > 0) properties->emplace(kProperty, std::to_string(weight_));
      return rocksdb::Status::OK();
    }
    rocksdb::UserCollectedProperties GetReadableProperties() const override { return {}; }

   private:
    uint64_t weight_ = 0;
  };
};

}  // namespace raftkv::store
