// Reads some tables of one column family as RocksDB would, except that it passes over damage.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tools/salvage/remains/damaged_blobs.h"
#include "tools/salvage/remains/damaged_table.h"
#include "tools/salvage/remains/state_remains.h"

namespace raftkv::tools::dump {

using Tables = std::vector<std::shared_ptr<const DamagedTable>>;

class TableRemains : public StateRemains {
 public:
  // The directory `scratch` is made if it is needed.
  TableRemains(Tables tables, const std::string& db_path, std::string scratch = "");

  Cursor Read(const KeySpan& span) override;
  StatusOr<std::vector<Cursor>> ReadVersions() override;
  std::string DamagedFileIn(const KeySpan& span) const override;

  // Returns the sequence number up to which the readable tables have all writes.
  uint64_t flushed() const;
  // Takes users and roles out of the gaps of tables that were written after their last change.
  // `applied` must be current.
  Status NarrowGapsInRights();

 private:
  class Merge;

  void CollectGaps();
  bool MayBeHidden(const TableCursor& record) const;

  Tables tables_;  // by their smallest key
  std::vector<std::pair<const DamagedTable*, KeySpans>> damaged_;
  BlobReader blobs_;
  const std::string scratch_;
  std::unique_ptr<SortedRemains> loose_blobs_;
};

}  // namespace raftkv::tools::dump
