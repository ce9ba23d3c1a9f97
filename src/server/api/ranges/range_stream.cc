#include "server/api/ranges/range_stream.h"

#include <atomic>
#include <cstdint>
#include <utility>

#include "common/coding.h"
#include "common/machine/thresholds.h"
#include "rpc.pb.h"
#include "server/api/ranges/range_pager.h"
#include "server/api/read_lanes.h"
#include "store/mvcc/encoded_keys.h"

namespace raftkv::server {
namespace {

// The first page is small, so that a small range does not wait behind large reads.
constexpr size_t kFirstPageBytes = ReadLanes::kSmallBytesMax / 2;
constexpr size_t kStreamPageBytes = 1 << 20;

// The errors are etcd's. It lets a sort target without an order pass; here that is one page.
Status CheckStreamable(const etcdserverpb::RangeRequest& request) {
  if (!store::IsInKeyOrder(request) && request.sort_order() != etcdserverpb::RangeRequest::NONE) {
    return {Code::kUnimplemented, "RangeStream does not support custom sort orders"};
  }
  if (store::HasRevisionFilter(request)) {
    return {Code::kUnimplemented, "RangeStream does not support revision filters"};
  }
  return Status::Ok();
}

// Serves one call, one step at a time. A step's last action begins the next step or finishes the
// call, because another thread may go on at once. Deletes itself.
class RangeStreamCall final : public StreamCall::Handler {
 public:
  RangeStreamCall(StreamCall* call, const Gate* gate, const Methods* methods)
      : call_(call), gate_(gate), methods_(methods) {}

 private:
  using Response = etcdserverpb::RangeResponse;

  void OnRead(bool ok) override {
    if (!ok) return call_->Finish({Code::kInternal, "raftkv: there was no request"});
    etcdserverpb::RangeRequest request;
    if (!call_->Parse(&request)) {
      return call_->Finish({Code::kInternal, "raftkv: the request is not a valid message"});
    }
    if (const Status status = CheckStreamable(request); !status.ok()) return call_->Finish(status);
    request.clear_skip_count();
    pager_ = RangePager(std::move(request));
    Ask(kFirstPageBytes);
  }

  void OnWritten() override {
    if (pager_.is_done()) return;
    if (client_left_) return call_->Finish({Code::kCancelled, "context canceled"});
    Ask(kStreamPageBytes);
  }

  void OnCancelled() override { client_left_ = true; }
  void OnDone() override { delete this; }

  void Ask(size_t page_bytes) {
    // The stream may last longer than its token is valid.
    gate_->Recognize(&call_->context);
    RequestContext context = ContextOnBehalfOf(call_->context);
    context.is_grpc = call_->context.is_grpc;
    context.client_left = &client_left_;
    // Clients don't repeat a stream by themselves, so only its first scan may be refused.
    context.paging.continues = has_scanned_;
    if (page_bytes == kStreamPageBytes) has_scanned_ = true;
    if (pager_.has_pages()) context.paging.bytes = Threshold(page_bytes, 64);
    Call<Large<Response>>(*methods_, "/etcdserverpb.KV/Range", pager_.next(), std::move(context),
                          [this](const Status& status, Large<Response>&& page) {
                            status.ok() ? OnPage(std::move(page)) : call_->Finish(status);
                          });
  }

  void OnPage(Large<Response>&& page) {
    // A stream may wait for its client for ever, so its one page must not count as a scan's memory.
    page.bulk.memory = nullptr;
    AnyResponse whole(&page);
    const store::EncodedKeys* const keys = whole.keys();
    const Status status = keys != nullptr
                              ? pager_.Advance(&page.fields, keys->keys(), keys->last_key())
                              : pager_.Advance(&page.fields, 0, "");
    if (!status.ok()) return call_->Finish(status);
    const bool is_last = pager_.is_done();
    if (!is_last) page.fields.clear_header();
    call_->StartWrite(AsStreamResponse(whole.Encode()));
    if (is_last) call_->Finish(Status::Ok());
  }

  // Returns a RangeStreamResponse, whose only field is the page.
  static EncodedMessage AsStreamResponse(EncodedMessage page) {
    constexpr char kPageTag = etcdserverpb::RangeStreamResponse::kRangeResponseFieldNumber << 3 | 2;
    std::string field(1, kPageTag);
    AppendVarint(&field, page.size());
    page.head.insert(0, field);
    return page;
  }

  StreamCall* const call_;
  const Gate* const gate_;
  const Methods* const methods_;
  std::atomic<bool> client_left_{false};
  bool has_scanned_ = false;
  RangePager pager_{etcdserverpb::RangeRequest()};
};

}  // namespace

void RangeStreamApi::RangeStream(StreamCall* call) {
  call->Serve(new RangeStreamCall(call, gate_, methods_));
  call->StartRead();
}

}  // namespace raftkv::server
