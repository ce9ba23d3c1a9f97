#include "server/http/range_answer.h"

#include <cstddef>
#include <memory>
#include <utility>

#include "common/errors/reason.h"
#include "common/machine/thresholds.h"
#include "server/api/ranges/range_pager.h"
#include "server/api/read_lanes.h"

namespace raftkv::server {
namespace {

// A read that asks for larger pages than this waits behind large reads, even if its range is small.
constexpr size_t kHttpFirstPageBytes = ReadLanes::kSmallBytesMax;
constexpr size_t kHttpPageBytes = 1 << 20;

// Holds what an answer keeps between two of its pieces.
class PagedAnswer : public std::enable_shared_from_this<PagedAnswer> {
 public:
  PagedAnswer(const Methods* methods, RequestContext context, RangeFormat format)
      : methods_(methods), context_(std::move(context)), format_(std::move(format)) {}

  StatusOr<HttpAnswer> Begin(const etcdserverpb::RangeRequest& request) {
    pager_ = RangePager(request);
    RAFTKV_ASSIGN_OR_RETURN(Page page, AskFor(kHttpFirstPageBytes));
    if (!pager_.is_done()) {
      RAFTKV_ASSIGN_OR_RETURN(const Page second, AskFor(kHttpPageBytes));
      page.MergeFrom(second);
    }
    HttpHead head{200, kJsonFields + (format_.fields ? format_.fields(page.header()) : "")};
    HttpAnswer piece = ToPiece(std::move(page), /*is_first=*/true);
    piece.head = std::move(head);
    return piece;
  }

 private:
  using Page = etcdserverpb::RangeResponse;

  HttpAnswer Next() {
    context_.paging.continues = true;  // a client can't retry a part of an answer
    StatusOr<Page> page = AskFor(kHttpPageBytes);
    if (page.ok()) return ToPiece(*std::move(page), /*is_first=*/false);
    return {.body = "\n" + format_.error(page.status()) + "\n", .end = HttpAnswer::End::kBroken};
  }

  HttpAnswer ToPiece(Page page, bool is_first) {
    HttpAnswer piece{.body = format_.page(std::move(page), is_first, pager_.is_done())};
    if (pager_.is_done()) return piece;
    piece.end = HttpAnswer::End::kMore;
    piece.next = [self = shared_from_this()] { return self->Next(); };
    return piece;
  }

  // Reads the next page.
  StatusOr<Page> AskFor(size_t page_bytes) {
    if (pager_.has_pages()) context_.paging.bytes = Threshold(page_bytes, 64);
    // The caller is kept, because the answer may take longer than the client's token is valid.
    auto [status, page] =
        Ask<Page>(*methods_, "/etcdserverpb.KV/Range", pager_.next(), context_, &context_.caller);
    RAFTKV_RETURN_IF_ERROR(status);
    const auto& kvs = page.kvs();
    RAFTKV_RETURN_IF_ERROR(
        pager_.Advance(&page, kvs.size(), kvs.empty() ? "" : kvs.rbegin()->key()));
    return std::move(page);
  }

  const Methods* const methods_;
  RequestContext context_;
  const RangeFormat format_;
  RangePager pager_{etcdserverpb::RangeRequest()};
};

}  // namespace

StatusOr<HttpAnswer> AnswerRange(const Methods* methods, const etcdserverpb::RangeRequest& request,
                                 RequestContext context, RangeFormat format) {
  const auto answer = std::make_shared<PagedAnswer>(methods, std::move(context), std::move(format));
  // Nothing is sent yet. So if a compaction has overtaken the newest revision, take a newer one.
  constexpr int kTries = 3;
  for (int tries = 1;; ++tries) {
    StatusOr<HttpAnswer> first = answer->Begin(request);
    const bool was_overtaken = !first.ok() && first.status().reason() == Reason::kCompacted;
    if (!was_overtaken || request.revision() > 0 || tries == kTries) return first;
  }
}

}  // namespace raftkv::server
