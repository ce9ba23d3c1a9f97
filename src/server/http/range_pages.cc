#include "server/http/range_pages.h"

#include <utility>

#include "common/errors/reason.h"
#include "common/machine/thresholds.h"
#include "server/api/read_lanes.h"
#include "store/mvcc/range_read.h"

namespace raftkv::server {
namespace {

using etcdserverpb::RangeRequest;

// A read that asks for larger pages than this waits behind large reads, even if its range is small.
constexpr size_t kHttpFirstPageBytes = ReadLanes::kSmallBytesMax;
constexpr size_t kHttpPageBytes = 1 << 20;

}  // namespace

RangePages::RangePages(const Methods* methods, RangeRequest request, RequestContext context)
    : methods_(methods), request_(std::move(request)), context_(std::move(context)) {}

StatusOr<RangePages::Page> RangePages::First() {
  if (!pager_.has_pages()) return AskFor(/*page_bytes=*/0);
  // Nothing is sent yet. So if a compaction has overtaken the newest revision, take a newer one.
  constexpr int kTries = 3;
  for (int tries = 1;; ++tries) {
    StatusOr<Page> page = ReadBeginning();
    const bool was_overtaken = !page.ok() && page.status().reason() == Reason::kCompacted;
    if (!was_overtaken || request_.revision() > 0 || tries == kTries) return page;
  }
}

StatusOr<RangePages::Page> RangePages::ReadBeginning() {
  pager_ = RangePager(request_);
  RAFTKV_ASSIGN_OR_RETURN(Page page, AskFor(kHttpFirstPageBytes));
  if (is_done()) return page;
  RAFTKV_ASSIGN_OR_RETURN(const Page second, AskFor(kHttpPageBytes));
  page.MergeFrom(second);
  return page;
}

StatusOr<RangePages::Page> RangePages::Next() {
  context_.paging.continues = true;  // a client can't retry a part of an answer
  return AskFor(kHttpPageBytes);
}

StatusOr<RangePages::Page> RangePages::AskFor(size_t page_bytes) {
  context_.paging.bytes = page_bytes == 0 ? 0 : Threshold(page_bytes, 64);
  // The caller is kept, because the answer may take longer than the client's token is valid.
  auto [status, page] =
      Ask<Page>(*methods_, "/etcdserverpb.KV/Range", pager_.next(), context_, &context_.caller);
  RAFTKV_RETURN_IF_ERROR(status);
  const auto& kvs = page.kvs();
  RAFTKV_RETURN_IF_ERROR(pager_.Advance(&page, kvs.size(), kvs.empty() ? "" : kvs.rbegin()->key()));
  return std::move(page);
}

}  // namespace raftkv::server
