#include "server/http/range_pages.h"

#include <future>
#include <optional>
#include <utility>

#include "common/errors/reason.h"
#include "server/api/read_lanes.h"
#include "store/mvcc/range_read.h"

namespace raftkv::server {
namespace {

using etcdserverpb::RangeRequest;

// A read that asks for larger pages than this waits behind large reads, even if its range is small.
constexpr size_t kHttpFirstPageBytes = ReadLanes::kSmallBytesMax;
constexpr size_t kHttpPageBytes = 1 << 20;

bool CanBeReadInPages(const RangeRequest& request) {
  return !request.range_end().empty() && !request.count_only() && store::IsInKeyOrder(request);
}

// Returns whether the answer holds all keys of the range, so that they need not be counted apart.
bool ReturnsEveryKey(const RangeRequest& request) {
  return request.limit() <= 0 && !store::HasRevisionFilter(request);
}

// A call of KV.Range that, unlike Ask, also tells whom the gate has identified. Deletes itself.
class PageCall final : public ServerCall {
 public:
  struct Result {
    Status status;
    RangePages::Page page;
    std::optional<store::Caller> caller;
  };

  explicit PageCall(const RangeRequest* request) : request_(request) {}

  bool Read(google::protobuf::Message* request) override {
    request->CopyFrom(*request_);
    return true;
  }
  bool Write(const google::protobuf::Message&) override { return false; }
  std::future<Result> result() { return result_.get_future(); }

 private:
  void OnFinish(const Status& status, google::protobuf::Message* response) override {
    Result result{status, {}, context.caller};
    if (status.ok()) result.page.Swap(static_cast<RangePages::Page*>(response));
    result_.set_value(std::move(result));
    delete this;
  }

  const RangeRequest* const request_;
  std::promise<Result> result_;
};

}  // namespace

RangePages::RangePages(const Methods* methods, RangeRequest request, RequestContext context)
    : methods_(methods), request_(std::move(request)), context_(std::move(context)) {}

StatusOr<RangePages::Page> RangePages::First() {
  if (!CanBeReadInPages(request_)) {
    next_ = request_;
    is_done_ = true;
    return AskFor(/*page_bytes=*/0);
  }
  // Nothing is sent yet. So if a compaction has overtaken the newest revision, take a newer one.
  constexpr int kTries = 3;
  for (int tries = 1;; ++tries) {
    StatusOr<Page> page = ReadBeginning();
    const bool was_overtaken = !page.ok() && page.status().reason() == Reason::kCompacted;
    if (!was_overtaken || request_.revision() > 0 || tries == kTries) return page;
  }
}

StatusOr<RangePages::Page> RangePages::ReadBeginning() {
  next_ = request_;
  keys_read_ = 0;
  if (ReturnsEveryKey(request_)) next_.set_skip_count(true);
  RAFTKV_ASSIGN_OR_RETURN(Page page, AskFor(kHttpFirstPageBytes));
  header_ = page.header();
  count_ = next_.skip_count() ? 0 : page.count();
  RAFTKV_RETURN_IF_ERROR(Advance(&page));
  if (is_done_) return page;

  // This member has that revision now, so the other pages need not ask the leader.
  if (next_.revision() <= 0) next_.set_revision(header_.revision());
  next_.set_serializable(true);
  next_.set_skip_count(true);
  next_.clear_sort_order();  // with an explicit order, the last page would scan beyond the limit
  RAFTKV_ASSIGN_OR_RETURN(Page second, AskFor(kHttpPageBytes));
  RAFTKV_RETURN_IF_ERROR(Advance(&second));
  page.MergeFrom(second);
  return page;
}

StatusOr<RangePages::Page> RangePages::Next() {
  context_.continues_scan = true;  // a client can't retry a part of an answer
  RAFTKV_ASSIGN_OR_RETURN(Page page, AskFor(kHttpPageBytes));
  RAFTKV_RETURN_IF_ERROR(Advance(&page));
  return page;
}

StatusOr<RangePages::Page> RangePages::AskFor(size_t page_bytes) {
  auto* call = new PageCall(&next_);
  call->context = context_;
  call->context.page_bytes = page_bytes;
  std::future<PageCall::Result> future = call->result();
  FindMethod(*methods_, "/etcdserverpb.KV/Range")->serve(call);
  PageCall::Result result = future.get();
  RAFTKV_RETURN_IF_ERROR(result.status);
  // The answer may take longer than the client's token is valid.
  context_.caller = std::move(result.caller);
  return std::move(result.page);
}

Status RangePages::Advance(Page* page) {
  const int keys = page->kvs_size();
  if (keys == 0 && (page->more() || keys_read_ > 0)) {
    return {Code::kInternal, "raftkv: a page in the middle of a range is empty"};
  }
  *page->mutable_header() = header_;
  is_done_ = !page->more() || next_.limit() == keys;
  if (is_done_) {
    page->set_count(count_ > 0 ? count_ : keys_read_ + page->count());
    return Status::Ok();
  }
  page->clear_more();
  page->clear_count();
  keys_read_ += keys;
  next_.set_key(page->kvs(keys - 1).key() + '\0');
  if (next_.limit() > 0) next_.set_limit(next_.limit() - keys);
  return Status::Ok();
}

}  // namespace raftkv::server
