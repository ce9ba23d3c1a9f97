// Gives a small database the shape of a large one: several tables in a level.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include <rocksdb/db.h>
#include <rocksdb/metadata.h>
#include <rocksdb/table_properties.h>

#include "common/check.h"

namespace raftkv::store {

struct TableFile {
  std::string name;
  uint64_t data_bytes = 0;  // the data blocks come first in the file, and end here
};

// Merges the tables of `family` above the level `to` into tables of about `table_bytes` in that
// level. Returns the tables that the level then has.
inline std::vector<TableFile> MergeIntoSmallTables(rocksdb::DB* db,
                                                   rocksdb::ColumnFamilyHandle* family, int to,
                                                   uint64_t table_bytes) {
  rocksdb::ColumnFamilyMetaData before;
  db->GetColumnFamilyMetaData(family, &before);
  std::vector<std::string> inputs;
  for (int level = 0; level <= to; ++level) {
    for (const auto& table : before.levels.at(level).files) inputs.push_back(table.name);
  }
  rocksdb::CompactionOptions options;
  options.compression = rocksdb::kNoCompression;
  options.output_file_size_limit = table_bytes;
  const rocksdb::Status merged = db->CompactFiles(options, family, inputs, to);
  RAFTKV_CHECK(merged.ok(), merged.ToString());

  rocksdb::ColumnFamilyMetaData after;
  db->GetColumnFamilyMetaData(family, &after);
  rocksdb::TablePropertiesCollection properties;
  RAFTKV_CHECK(db->GetPropertiesOfAllTables(family, &properties).ok(), "reading the tables");
  std::vector<TableFile> tables;
  for (const auto& table : after.levels.at(to).files) {
    tables.push_back({table.relative_filename,
                      properties.at(table.directory + "/" + table.relative_filename)->data_size});
  }
  return tables;
}

}  // namespace raftkv::store
