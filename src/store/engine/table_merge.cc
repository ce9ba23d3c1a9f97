#include "store/engine/table_merge.h"

#include "store/engine/background_error_log.h"
#include "store/files/reserve_file_system.h"

namespace raftkv::store {

rocksdb::Status RunTableMerge(Engine* engine, const FamilyHandle& kv, const TableMerge& merge,
                              uint64_t reserve_bytes, const std::atomic<bool>* canceled,
                              std::vector<std::string>* outputs) {
  rocksdb::CompactionOptions options;
  options.output_file_size_limit = merge.table_bytes_max;
  // The family sets no compression for level 0, nor for the levels that RocksDB would leave empty.
  const bool is_last_level = merge.level == engine->db()->NumberLevels(kv.get()) - 1;
  options.compression =
      is_last_level ? rocksdb::kDisableCompressionOption : rocksdb::kLZ4Compression;
  SetReserveOfThread(reserve_bytes, canceled);
  BackgroundErrorLog::SetCallerGetsError(true);
  rocksdb::Status status = engine->db()->CompactFiles(options, kv.get(), merge.tables, merge.level,
                                                      /*output_path_id=*/-1, outputs);
  BackgroundErrorLog::SetCallerGetsError(false);
  SetReserveOfThread(0);
  return status;
}

}  // namespace raftkv::store
