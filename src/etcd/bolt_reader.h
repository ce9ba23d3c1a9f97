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
    // How many of its bytes lie in sectors that hold only zeros. Set only with an OnGap.
    uint64_t zeroed_bytes = 0;
    bool is_last_in_leaf = false;

    // An intact record can end in a number that is 0, and the rest of its page is zeros too.
    bool LooksZeroed() const { return zeroed_bytes > sizeof(uint64_t); }
  };
  using Visitor = std::function<Status(const Record&)>;
  // The keys of a bucket from `from` up to but not including `to`, which are unreadable.
  struct Gap {
    std::string_view bucket;
    std::string from;
    std::string to;  // empty: to the end
    std::string why;
  };
  using OnGap = std::function<void(const Gap&)>;

  // Returns whether the file begins like a bbolt file.
  static bool HasMagic(const InputFile& file);
  // `file` must outlive the reader. With `on_gap`, damage is no error: the reader reports it there and
  // goes on. It does the same with a record for which a visitor returns kCorruption.
  static StatusOr<BoltReader> Open(const InputFile* file, OnGap on_gap = nullptr);
  bool skips_damage() const { return on_gap_ != nullptr; }

  // Returns the size of the part of the file that is in use.
  uint64_t bytes() const { return pages_ * page_bytes_; }
  // Returns whether a meta page or its root is damaged. The other one may then describe an older state.
  bool lacks_meta() const { return lacks_meta_; }

  struct Bucket {
    uint64_t root = 0;  // 0: its only leaf is in `inline_leaf`
    std::string inline_leaf;
    uint64_t inline_offset = 0;
  };
  const std::map<std::string, Bucket, std::less<>>& buckets() const { return buckets_; }

  // Visits the records of a bucket in ascending order. A missing bucket has none.
  Status ForEach(std::string_view bucket, const Visitor& visit) const;
  // Visits the records of every page that looks like a leaf, in no order. That includes free pages, and
  // those below a damaged branch. If `visit` returns kCorruption, the rest of that leaf is left out.
  Status ForEachInAnyLeaf(const Visitor& visit) const;

 private:
  class Walk;

  explicit BoltReader(const InputFile* file) : file_(file) {}
  // Returns the root page.
  StatusOr<uint64_t> ChooseMeta();
  Status ReadBuckets(uint64_t root, const OnGap& on_gap = nullptr);
  Status FindBuckets();
  Status AddBucket(const Record& record);

  const InputFile* file_;
  uint64_t page_bytes_ = 0;
  uint64_t pages_ = 0;
  bool lacks_meta_ = false;
  bool lacks_buckets_ = false;
  OnGap on_gap_;
  std::map<std::string, Bucket, std::less<>> buckets_;
};

}  // namespace raftkv::etcd
