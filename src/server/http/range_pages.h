// Reads a range in pages of one revision, so that its answer need not be in memory at once.
#pragma once

#include <cstddef>
#include <cstdint>

#include "common/status.h"
#include "rpc.pb.h"
#include "server/api/methods.h"

namespace raftkv::server {

// Each page is a call of KV.Range in the client's name, so its rights are checked for each. Between
// two pages nothing of the store is held. Functions block. Not thread-safe.
class RangePages {
 public:
  using Page = etcdserverpb::RangeResponse;

  // `methods`, and what `context` points to, must outlive this object.
  RangePages(const Methods* methods, etcdserverpb::RangeRequest request, RequestContext context);

  // Returns the first page. If is_done() afterwards, that is the whole answer of KV.Range, as it is
  // for ranges of up to about 1 MiB, and for those that are not in the order of their keys.
  StatusOr<Page> First();
  // Returns the next page. All pages have keys and the same header. Only the last has `more` and
  // `count`.
  StatusOr<Page> Next();
  bool is_done() const { return is_done_; }

 private:
  StatusOr<Page> ReadBeginning();
  // Calls KV.Range with `next_`.
  StatusOr<Page> AskFor(size_t page_bytes);
  // Moves `next_` behind a page that was read, and sets the page's fields other than its keys.
  Status Advance(Page* page);

  const Methods* const methods_;
  const etcdserverpb::RangeRequest request_;
  RequestContext context_;
  etcdserverpb::RangeRequest next_;      // for the part that is not read yet
  etcdserverpb::ResponseHeader header_;  // of the first page
  int64_t keys_read_ = 0;
  int64_t count_ = 0;  // of the whole range, if the first page has counted it
  bool is_done_ = false;
};

}  // namespace raftkv::server
