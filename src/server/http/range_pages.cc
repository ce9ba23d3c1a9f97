#include "server/http/range_pages.h"

#include <future>
#include <optional>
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
  void OnFinish(const Status& status, AnyResponse* response) override {
    Result result{status.ok() ? response->MergeKeys() : status, {}, context.caller};
    if (result.status.ok()) result.page.Swap(static_cast<RangePages::Page*>(response->fields()));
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
  auto* call = new PageCall(&pager_.next());
  call->context = context_;
  call->context.paging.bytes = page_bytes == 0 ? 0 : Threshold(page_bytes, 64);
  std::future<PageCall::Result> future = call->result();
  FindMethod(*methods_, "/etcdserverpb.KV/Range")->serve(call);
  PageCall::Result result = future.get();
  RAFTKV_RETURN_IF_ERROR(result.status);
  // The answer may take longer than the client's token is valid.
  context_.caller = std::move(result.caller);
  const auto& kvs = result.page.kvs();
  RAFTKV_RETURN_IF_ERROR(
      pager_.Advance(&result.page, kvs.size(), kvs.empty() ? "" : kvs.rbegin()->key()));
  return std::move(result.page);
}

}  // namespace raftkv::server
