// Reads a bbolt file, which may be damaged in any way.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "common/status.h"
#include "etcd/input_file.h"

namespace raftkv::etcd {

// Holds one node for each level of a tree in memory.
class BoltReader {
 public:
  // Its views are valid during the visit.
  struct Record {
    std::string_view key;
    std::string_view value;
    uint64_t offset = 0;  // of the value, in the file
    bool is_bucket = false;
  };
  using Visitor = std::function<Status(const Record&)>;

  // Returns whether the file begins like a bbolt file.
  static bool HasMagic(const InputFile& file);
  // `file` must outlive the reader.
  static StatusOr<BoltReader> Open(const InputFile* file);

  // Returns the size of the part of the file that is in use.
  uint64_t bytes() const { return pages_ * page_bytes_; }
  // Returns whether a meta page is damaged. The other one may then describe an older state.
  bool lacks_meta() const { return lacks_meta_; }

  struct Bucket {
    uint64_t root = 0;  // 0: its only leaf is in `inline_leaf`
    std::string inline_leaf;
    uint64_t inline_offset = 0;
  };
  const std::map<std::string, Bucket, std::less<>>& buckets() const { return buckets_; }

  // Visits the records of a bucket in ascending order. A missing bucket has none.
  Status ForEach(std::string_view bucket, const Visitor& visit) const;

 private:
  class Walk;

  explicit BoltReader(const InputFile* file) : file_(file) {}
  // Returns the root page.
  StatusOr<uint64_t> ChooseMeta();
  Status AddBucket(const Record& record);

  const InputFile* file_;
  uint64_t page_bytes_ = 0;
  uint64_t pages_ = 0;
  bool lacks_meta_ = false;
  std::map<std::string, Bucket, std::less<>> buckets_;
};

}  // namespace raftkv::etcd
