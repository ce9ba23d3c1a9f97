// Reads all keys of a cluster, and compares those of two.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "tools/client/key_pager.h"
#include "tools/ctl/migrate/side.h"

namespace raftkv::tools::ctl {

// Reads all keys of a cluster at one revision, in order.
class KeyReader {
 public:
  KeyReader(Side* side, int64_t revision) : side_(side), pager_(AllKeysAt(revision)) {}

  // Returns the next key, which is valid until the next call, or null after the last.
  StatusOr<const mvccpb::KeyValue*> Next() {
    if (next_ == page_.kvs_size() && !pager_.is_done()) RAFTKV_RETURN_IF_ERROR(ReadPage());
    return next_ < page_.kvs_size() ? &page_.kvs(next_++) : nullptr;
  }

 private:
  Status ReadPage() {
    auto page = side_->Range(pager_.NextPage());
    if (!page.ok() && pager_.Shrink()) page = side_->Range(pager_.NextPage());
    RAFTKV_ASSIGN_OR_RETURN(page_, std::move(page));
    pager_.OnPage(page_);
    next_ = 0;
    return Status::Ok();
  }

  Side* const side_;
  KeyPager pager_;
  etcdserverpb::RangeResponse page_;
  int next_ = 0;
};

// Returns the number of keys, or an error that names the first difference. Revisions and versions may
// differ.
StatusOr<int64_t> CompareKeys(KeyReader source, KeyReader target);

}  // namespace raftkv::tools::ctl
