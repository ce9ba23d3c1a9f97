// Divides a range in key order into pages of one revision, for raftkv and for etcd.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "rpc.pb.h"

namespace raftkv::tools::ctl {

class KeyPager {
 public:
  // Few, because nothing is known yet about the size of the values.
  static constexpr int64_t kFirstPageKeys = 16;

  explicit KeyPager(etcdserverpb::RangeRequest request) : rest_(std::move(request)) {
    // With an explicit order, a server reads the whole range for each page.
    rest_.clear_sort_order();
  }

  // Returns the request for all that is not read yet.
  const etcdserverpb::RangeRequest& rest() const { return rest_; }
  int64_t keys_read() const { return keys_read_; }
  bool is_done() const { return is_done_; }

  etcdserverpb::RangeRequest NextPage() const {
    etcdserverpb::RangeRequest request = rest_;
    if (ReachesLimit()) return request;
    request.set_limit(page_keys_);
    request.set_skip_count(true);
    return request;
  }

  // Takes the answer to NextPage.
  void OnPage(const etcdserverpb::RangeResponse& page) {
    is_done_ = !page.more() || ReachesLimit();
    if (rest_.revision() <= 0) rest_.set_revision(page.header().revision());
    const auto bytes = static_cast<int64_t>(page.ByteSizeLong()) + 1;
    page_keys_ = std::clamp(std::min(kPageBytes / bytes, kGrowthMax) * page.kvs_size(),
                            kFirstPageKeys, kPageKeysMax);
    OnKeys(page);
  }

  // Takes the next keys of rest(), however they came.
  void OnKeys(const etcdserverpb::RangeResponse& part) {
    if (part.kvs().empty()) return;
    keys_read_ += part.kvs_size();
    rest_.set_key(part.kvs().rbegin()->key() + '\0');
    if (rest_.limit() <= 0) return;
    rest_.set_limit(rest_.limit() - part.kvs_size());
    // A limit of 0 would mean all keys. Only the count is missing now.
    rest_.set_count_only(rest_.limit() == 0);
  }

  // Makes the next page as small as the first, which surely fits into an answer. Returns false if it is.
  bool Shrink() { return std::exchange(page_keys_, kFirstPageKeys) != kFirstPageKeys; }

 private:
  // Pages are large, because etcd counts the rest of the range for each.
  static constexpr int64_t kPageBytes = 8 << 20;
  static constexpr int64_t kPageKeysMax = 10'000;
  static constexpr int64_t kGrowthMax = 8;

  bool ReachesLimit() const {
    return rest_.count_only() || (rest_.limit() > 0 && rest_.limit() <= page_keys_);
  }

  etcdserverpb::RangeRequest rest_;
  int64_t keys_read_ = 0;
  int64_t page_keys_ = kFirstPageKeys;
  bool is_done_ = false;
};

}  // namespace raftkv::tools::ctl
