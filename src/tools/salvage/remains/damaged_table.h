// Reads the intact blocks of a table, even if its index or its footer is lost.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "tools/salvage/remains/damaged_file.h"
#include "tools/salvage/remains/damaged_manifest.h"
#include "tools/salvage/remains/key_spans.h"
#include "tools/salvage/remains/table_block.h"

namespace raftkv::tools::dump {

// If no MANIFEST describes the table, the inherited fields are worked out from its contents.
struct DamagedTable : ListedTable {
  static constexpr int kUnknownLevel = -1;

  std::string path;
  std::vector<store::BlockHandle> blocks;  // the intact ones that hold records
  KeySpans gaps;
  std::string damage;  // for the user; empty if none was found

  // Checks every block, and fills in the fields.
  Status Survey();
  bool is_described() const { return level != kUnknownLevel; }
};

class TableCursor {
 public:
  explicit TableCursor(const DamagedTable* table) : table_(table) {}

  // Call this first. Both return false at the end.
  StatusOr<bool> Seek(std::string_view key);
  StatusOr<bool> Next();

  const DamagedTable& table() const { return *table_; }
  const InternalKey& key() const { return key_; }
  std::string_view value() const { return reader_.value(); }

 private:
  const DamagedTable* const table_;
  DamagedFile file_;
  size_t next_block_ = 0;
  std::string stored_;
  std::string block_;
  BlockReader reader_;
  InternalKey key_;
};

}  // namespace raftkv::tools::dump
