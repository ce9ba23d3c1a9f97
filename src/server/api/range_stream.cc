#include "server/api/range_stream.h"

#include <atomic>
#include <cstdint>
#include <utility>

#include "common/coding.h"
#include "rpc.pb.h"
#include "server/api/read_lanes.h"
#include "store/mvcc/encoded_keys.h"

namespace raftkv::server {
namespace {

// The first page is small, so that a small range does not wait behind large reads.
constexpr size_t kFirstPageBytes = ReadLanes::kSmallBytesMax / 2;
constexpr size_t kStreamPageBytes = 1 << 20;

// The errors are etcd's.
Status CheckStreamable(const etcdserverpb::RangeRequest& request) {
  if (!store::IsInKeyOrder(request)) {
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
  using Step = void (RangeStreamCall::*)(Response&&);

  void OnRead(bool ok) override {
    if (!ok) return call_->Finish({Code::kInternal, "raftkv: there was no request"});
    if (!call_->Parse(&next_)) {
      return call_->Finish({Code::kInternal, "raftkv: the request is not a valid message"});
    }
    if (const Status status = CheckStreamable(next_); !status.ok()) return call_->Finish(status);
    // With an explicit order, a page would scan the whole range.
    if (next_.sort_order() == etcdserverpb::RangeRequest::ASCEND) next_.clear_sort_order();
    next_.set_skip_count(!next_.count_only());
    Ask(kFirstPageBytes, &RangeStreamCall::OnFirstPage);
  }

  void OnWritten() override {
    if (is_ending_) return;
    if (client_left_) return call_->Finish({Code::kCancelled, "context canceled"});
    Ask(kStreamPageBytes, &RangeStreamCall::OnPage);
  }

  void OnCancelled() override { client_left_ = true; }
  void OnDone() override { delete this; }

  // Calls Range with `next_`, and gives its answer to `then`.
  void Ask(size_t page_bytes, Step then) {
    // The stream may last longer than its token is valid.
    gate_->Recognize(&call_->context);
    RequestContext context = ContextOnBehalfOf(call_->context);
    context.client_left = &client_left_;
    // Clients don't repeat a stream by themselves, so only its first scan may be refused.
    context.continues_scan = has_scanned_;
    if (page_bytes == kStreamPageBytes) has_scanned_ = true;
    context.page_bytes = page_bytes;
    if (!next_.count_only()) context.encoded_keys = &keys_;
    Call<Response>(*methods_, "/etcdserverpb.KV/Range", next_, std::move(context),
                   [this, then](const Status& status, Response&& response) {
                     if (!status.ok()) return call_->Finish(status);
                     (this->*then)(std::move(response));
                   });
  }

  void OnFirstPage(Response&& page) {
    header_ = page.header();
    if (next_.count_only()) {
      count_ = page.count();
      return SendLastPage();
    }
    // This member has that revision now, so the other pages need not ask the leader.
    if (next_.revision() <= 0) next_.set_revision(header_.revision());
    next_.set_serializable(true);
    OnPage(std::move(page));
  }

  void OnPage(Response&& page) {
    message_.mutable_kvs()->Swap(page.mutable_kvs());  // only the answer for a single key has any
    const int64_t keys = keys_.keys() + message_.kvs_size();
    count_ += keys;
    if (!page.more()) return SendLastPage();
    next_.set_key(keys_.last_key() + '\0');
    if (next_.limit() == keys) {
      // The count is that of the whole range, also if the limit cuts it short.
      message_.set_more(true);
      next_.set_count_only(true);
      next_.set_skip_count(false);
      return Ask(/*page_bytes=*/0, &RangeStreamCall::OnRestCounted);
    }
    if (next_.limit() > 0) next_.set_limit(next_.limit() - keys);
    call_->StartWrite(TakeMessage());
  }

  void OnRestCounted(Response&& rest) {
    count_ += rest.count();
    SendLastPage();
  }

  void SendLastPage() {
    *message_.mutable_header() = header_;
    message_.set_count(count_);
    is_ending_ = true;
    call_->StartWrite(TakeMessage());
    call_->Finish(Status::Ok());
  }

  // Returns a RangeStreamResponse, whose only field is the page.
  EncodedMessage TakeMessage() {
    constexpr char kPageTag = etcdserverpb::RangeStreamResponse::kRangeResponseFieldNumber << 3 | 2;
    const Response rest = std::exchange(message_, {});
    EncodedMessage page = keys_.keys() == 0 ? Encode(rest) : keys_.TakeAnswer(rest);
    size_t bytes = page.head.size();
    for (const auto& piece : page.rest) bytes += piece->size();
    std::string field(1, kPageTag);
    AppendVarint(&field, bytes);
    page.head.insert(0, field);
    return page;
  }

  StreamCall* const call_;
  const Gate* const gate_;
  const Methods* const methods_;
  std::atomic<bool> client_left_{false};
  bool has_scanned_ = false;
  bool is_ending_ = false;
  etcdserverpb::RangeRequest next_;      // for the part that is not read yet
  etcdserverpb::ResponseHeader header_;  // of the first page
  int64_t count_ = 0;
  // The next page to send.
  Response message_;
  store::EncodedKeys keys_;
};

}  // namespace

void RangeStreamApi::RangeStream(StreamCall* call) {
  call->Serve(new RangeStreamCall(call, gate_, methods_));
  call->StartRead();
}

}  // namespace raftkv::server
