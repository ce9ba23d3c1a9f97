// Writes all versions of keys as etcd's bucket "key", which has them in the order of their revisions.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/status.h"
#include "etcd/bolt_writer.h"
#include "etcd/record_sorter.h"
#include "kv.pb.h"
#include "store/engine/engine.h"
#include "store/records/mvcc.h"

namespace raftkv::etcd {

// It sorts the versions as they pass. If the disk has no room for that, it looks each one up by the
// revision index instead, which takes ten times as long.
class HistoryExport {
 public:
  HistoryExport(store::Engine* checkpoint, const SortRoom& room);

  // Give these every record of their kinds, in order.
  Status AddVersion(std::string_view key, std::string_view record);
  Status AddChange(std::string_view key, std::string_view record);

  // Without `reads_values`, only the sizes of the records are right.
  Status Write(bool reads_values, BoltWriter* out);

 private:
  // Sets `bolt_key_`, and `item_` to what WriteItem needs for the version.
  Status MakeItem(std::string_view data_key, std::string_view record, store::Revision* revision);
  Status WriteItem(std::string_view bolt_key, std::string_view item, bool reads_values,
                   BoltWriter* out);
  Status WriteByIndex(bool reads_values, BoltWriter* out);
  Status LoadValue(std::string_view data_key, size_t bytes, bool may_be_next);
  Status Get(const std::string& key, std::string* record) const;

  rocksdb::DB* const db_;
  const store::FamilyHandle kv_;
  std::unique_ptr<rocksdb::Iterator> values_;
  bool is_at_last_value_ = false;       // `values_` is at the value of the last stub
  std::optional<RecordSorter> sorter_;  // empty if it has given up
  uint64_t unmatched_ = 0;              // hashes of versions minus those of changes
  // Scratch.
  mvccpb::KeyValue version_;
  std::string item_;
  std::string bolt_key_;
  std::string bytes_;
};

}  // namespace raftkv::etcd
