// Divides a range into pages of one revision: says what to ask KV.Range next, and adds up the answers.
#pragma once

#include <cstdint>
#include <string_view>
#include <utility>

#include "common/status.h"
#include "rpc.pb.h"
#include "store/mvcc/range_read.h"

namespace raftkv::server {

// The caller bounds each page by RequestContext::paging.
class RangePager {
 public:
  explicit RangePager(etcdserverpb::RangeRequest request)
      : next_(std::move(request)),
        has_pages_(!next_.range_end().empty() && !next_.count_only() &&
                   store::IsInKeyOrder(next_)) {
    // If the pages hold all keys, they need not be counted apart.
    if (has_pages_ && next_.limit() <= 0 && !store::HasRevisionFilter(next_)) {
      next_.set_skip_count(true);
    }
  }

  // Returns false if the answer has to be read at once.
  bool has_pages() const { return has_pages_; }
  bool is_done() const { return is_done_; }
  const etcdserverpb::RangeRequest& next() const { return next_; }

  // Takes the answer to next(), whose `keys` keys may be elsewhere than in `page`. Gives every page the
  // header of the first, and only the last one `more` and `count`.
  Status Advance(etcdserverpb::RangeResponse* page, int64_t keys, std::string_view last_key) {
    if (has_pages_ && keys == 0 && (page->more() || keys_read_ > 0)) {
      return {Code::kInternal, "raftkv: a page in the middle of a range is empty"};
    }
    if (keys_read_ == 0) {
      header_ = page->header();
      count_ = next_.skip_count() ? 0 : page->count();
    }
    *page->mutable_header() = header_;
    is_done_ = !has_pages_ || !page->more() || next_.limit() == keys;
    if (is_done_) {
      page->set_count(count_ > 0 ? count_ : keys_read_ + page->count());
      return Status::Ok();
    }
    page->clear_more();
    page->clear_count();
    keys_read_ += keys;
    next_.mutable_key()->assign(last_key).push_back('\0');
    if (next_.limit() > 0) next_.set_limit(next_.limit() - keys);
    // This member has that revision now, so the other pages need not ask the leader.
    if (next_.revision() <= 0) next_.set_revision(header_.revision());
    next_.set_serializable(true);
    next_.set_skip_count(true);
    next_.clear_sort_order();  // with an explicit order, the last page would scan beyond the limit
    return Status::Ok();
  }

 private:
  etcdserverpb::RangeRequest next_;
  bool has_pages_;
  bool is_done_ = false;
  etcdserverpb::ResponseHeader header_;
  int64_t keys_read_ = 0;
  int64_t count_ = 0;  // of the whole range, if the first page has counted it
};

}  // namespace raftkv::server
