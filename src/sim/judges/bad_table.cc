#include "sim/judges/bad_table.h"

#include <string>
#include <vector>

#include <rocksdb/metadata.h>

#include "sim/judges/checker.h"

namespace raftkv::sim {
namespace {

// Returns the paths of the new tables, in the order of their keys. None of their blocks is cached.
StatusOr<std::vector<std::string>> RewriteAsSmallTables(store::Engine* engine) {
  RAFTKV_RETURN_IF_ERROR(engine->FlushKv());
  const store::FamilyHandle kv = engine->kv();
  rocksdb::ColumnFamilyMetaData family;
  engine->db()->GetColumnFamilyMetaData(kv.get(), &family);
  std::vector<std::string> inputs;
  std::vector<std::string> outputs;
  for (const rocksdb::LevelMetaData& level : family.levels) {
    for (const rocksdb::SstFileMetaData& table : level.files) inputs.push_back(table.name);
  }
  if (inputs.empty()) return outputs;
  rocksdb::CompactionOptions options;
  options.compression = rocksdb::kNoCompression;
  options.output_file_size_limit = 1;  // a table ends after its first block
  const rocksdb::Status status =
      engine->db()->CompactFiles(options, kv.get(), inputs, family.levels.back().level,
                                 /*output_path_id=*/-1, &outputs);
  // RocksDB was about to compact one of the tables itself.
  if (status.IsAborted()) return std::vector<std::string>();
  RAFTKV_RETURN_IF_ERROR(store::FromRocksDb(status, "making small tables"));
  std::erase_if(outputs, [](const std::string& path) { return !path.ends_with(".sst"); });
  return outputs;
}

void CheckSameOrFailed(const StatusOr<etcdserverpb::RangeResponse>& found,
                       const etcdserverpb::RangeResponse& expected, const std::string& table) {
  if (!found.ok() || found->SerializeAsString() == expected.SerializeAsString()) return;
  throw Violation("a read gave " + std::to_string(found->count()) + " keys instead of " +
                  std::to_string(expected.count()) + ", or other values, while " + table +
                  " could not be read");
}

}  // namespace

StatusOr<bool> ReadBesideBadTable(store::Engine* engine, const store::KvStore& store, SimDisk* disk,
                                  uint64_t pick) {
  etcdserverpb::RangeRequest all;
  all.set_key(std::string(1, '\0'));
  all.set_range_end(std::string(1, '\0'));
  RAFTKV_ASSIGN_OR_RETURN(const etcdserverpb::RangeResponse expected, store.Range(all));
  RAFTKV_ASSIGN_OR_RETURN(const std::vector<std::string> tables, RewriteAsSmallTables(engine));
  if (tables.size() < 2) return false;
  // In this order, no read has cached the next table before it becomes unreadable.
  const size_t stride = tables.size() / 8 + 1;
  for (size_t i = pick % stride; i < tables.size(); i += stride) {
    disk->SetUnreadable(tables[i]);
    const StatusOr<etcdserverpb::RangeResponse> found = store.Range(all);
    disk->SetUnreadable("");
    CheckSameOrFailed(found, expected, tables[i]);
  }
  return true;
}

}  // namespace raftkv::sim
