// Reads all keys of a cluster, and compares those of two.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "tools/ctl/migrate/side.h"

namespace raftkv::tools::ctl {

// Reads all keys of a cluster at one revision, in order.
class KeyReader {
 public:
  KeyReader(Side* side, int64_t revision) : side_(side), revision_(revision) {
    page_.set_more(true);
  }

  // Returns the next key, which is valid until the next call, or null after the last.
  StatusOr<const mvccpb::KeyValue*> Next() {
    if (next_ == page_.kvs_size() && page_.more()) RAFTKV_RETURN_IF_ERROR(ReadPage());
    return next_ < page_.kvs_size() ? &page_.kvs(next_++) : nullptr;
  }

 private:
  // etcd counts all remaining keys for each page, so pages should be large. But only a small page is
  // sure to fit into an answer.
  Status ReadPage() {
    constexpr int64_t kFewKeys = 100;
    constexpr int64_t kManyKeys = 5000;
    const std::string begin = next_ == 0 ? kAllKeys : page_.kvs(next_ - 1).key() + '\0';
    const bool are_small = next_ > 0 && page_.ByteSizeLong() / next_ < 8192;
    auto page = side_->Page(begin, revision_, are_small ? kManyKeys : kFewKeys);
    if (!page.ok() && are_small) page = side_->Page(begin, revision_, kFewKeys);
    RAFTKV_ASSIGN_OR_RETURN(page_, std::move(page));
    next_ = 0;
    return Status::Ok();
  }

  Side* const side_;
  const int64_t revision_;
  etcdserverpb::RangeResponse page_;
  int next_ = 0;
};

// Returns the number of keys, or an error that names the first difference. `with_revisions` also
// compares revisions and versions.
StatusOr<int64_t> CompareKeys(KeyReader source, KeyReader target, bool with_revisions);

}  // namespace raftkv::tools::ctl
