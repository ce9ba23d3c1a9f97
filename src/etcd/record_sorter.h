// Sorts more records than fit into memory.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include <rocksdb/db.h>

#include "common/status.h"

namespace raftkv::etcd {

// Keeps a few records in memory, and more in a temporary RocksDB. Takes about 80 MiB at most.
class RecordSorter {
 public:
  using Visitor = std::function<Status(std::string_view key, std::string_view value)>;

  // The directory `path` is made if it is needed, and removed with this object.
  explicit RecordSorter(std::string path, uint64_t memory_bytes = 4 << 20)
      : path_(std::move(path)), memory_bytes_(memory_bytes) {}
  ~RecordSorter();
  RecordSorter(const RecordSorter&) = delete;
  RecordSorter& operator=(const RecordSorter&) = delete;

  // Of records with the same key, only one is kept.
  Status Add(std::string key, std::string value);
  // Visits all records in ascending order.
  Status ForEach(const Visitor& visit);
  // Returns an iterator over the records, which must not outlive this object.
  StatusOr<std::unique_ptr<rocksdb::Iterator>> NewIterator();

 private:
  Status Spill();

  const std::string path_;
  const uint64_t memory_bytes_;
  std::map<std::string, std::string> held_;
  uint64_t held_bytes_ = 0;
  std::unique_ptr<rocksdb::DB> db_;
};

}  // namespace raftkv::etcd
