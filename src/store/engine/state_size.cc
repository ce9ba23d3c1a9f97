#include "store/engine/state_size.h"

#include <algorithm>

#include <rocksdb/table_properties.h>

#include "store/engine/long_key_weight.h"

namespace raftkv::store {

// RocksDB counts a memtable's Bloom filter too, which has its full size from the start.
uint64_t UnflushedBytes(Engine* engine, rocksdb::ColumnFamilyHandle* kv) {
  const rocksdb::Options options = engine->db()->GetOptions(kv);
  const auto filter_bytes = static_cast<uint64_t>(static_cast<double>(options.write_buffer_size) *
                                                  options.memtable_prefix_bloom_size_ratio);
  const uint64_t filters =
      filter_bytes * (1 + engine->IntProperty(kv, "rocksdb.num-immutable-mem-table"));
  const uint64_t bytes = engine->IntProperty(kv, "rocksdb.cur-size-all-mem-tables");
  return bytes - std::min(bytes, filters);
}

uint64_t StateSize::BytesInUse() const {
  const uint64_t bytes = Bytes() - std::min(blob_bytes, blob_garbage_bytes);
  const uint64_t records = entries - std::min(entries, deletions);
  if (records == 0) return bytes;
  // The applied record is never deleted.
  const uint64_t live = records - std::min(records - 1, deletions);
  return static_cast<uint64_t>(static_cast<double>(bytes) * static_cast<double>(live) /
                               static_cast<double>(records));
}

StateSize EstimateState(Engine* engine) {
  const FamilyHandle kv = engine->kv();
  const auto property = [&](const char* name) { return engine->IntProperty(kv.get(), name); };
  StateSize size;
  size.table_bytes = property("rocksdb.live-sst-files-size") + UnflushedBytes(engine, kv.get());
  size.blob_bytes = property("rocksdb.live-blob-file-size");
  size.blob_garbage_bytes = property("rocksdb.live-blob-file-garbage-size");
  size.entries = property("rocksdb.num-entries-active-mem-table") +
                 property("rocksdb.num-entries-imm-mem-tables");
  size.deletions = property("rocksdb.num-deletes-active-mem-table") +
                   property("rocksdb.num-deletes-imm-mem-tables");
  return size;
}

StateSize MeasureState(Engine* engine) {
  const FamilyHandle kv = engine->kv();
  StateSize size = EstimateState(engine);
  // If a table can't be read, the estimate is only less exact. Reads report the damage.
  rocksdb::TablePropertiesCollection tables;
  engine->db()->GetPropertiesOfAllTables(kv.get(), &tables).PermitUncheckedError();
  for (const auto& [path, table] : tables) {
    size.entries += table->num_entries;
    size.deletions += table->num_deletions;
    size.long_key_weight += LongKeyWeigher::WeightOf(*table);
  }
  return size;
}

}  // namespace raftkv::store
