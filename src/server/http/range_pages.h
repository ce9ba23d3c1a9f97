// Reads a range in pages of one revision, so that its answer need not be in memory at once.
#pragma once

#include <cstddef>
#include <cstdint>

#include "common/status.h"
#include "rpc.pb.h"
#include "server/api/methods.h"
#include "server/api/ranges/range_pager.h"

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
  bool is_done() const { return pager_.is_done(); }

 private:
  StatusOr<Page> ReadBeginning();
  // Reads the next page.
  StatusOr<Page> AskFor(size_t page_bytes);

  const Methods* const methods_;
  const etcdserverpb::RangeRequest request_;
  RequestContext context_;
  RangePager pager_{request_};
};

}  // namespace raftkv::server
