#include "tools/client/range_reader.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <grpcpp/completion_queue.h>

#include "common/errors/wire_texts.h"
#include "rpc.grpc.pb.h"
#include "tools/client/key_pager.h"

namespace raftkv::tools::ctl {
namespace {

using etcdserverpb::RangeRequest;
using etcdserverpb::RangeResponse;

bool MayComeInParts(const RangeRequest& request) {
  const bool is_short = request.range_end().empty() || request.count_only() ||
                        (request.limit() > 0 && request.limit() <= KeyPager::kFirstPageKeys);
  const bool is_sorted =
      request.sort_order() == RangeRequest::DESCEND || request.sort_target() != RangeRequest::KEY;
  const bool is_filtered = request.min_mod_revision() != 0 || request.max_mod_revision() != 0 ||
                           request.min_create_revision() != 0 || request.max_create_revision() != 0;
  return !is_short && !is_sorted && !is_filtered;
}

bool LacksRangeStream(const grpc::Status& status) {
  // etcd's learners serve ranges, but no streams.
  return status.error_code() == grpc::StatusCode::UNIMPLEMENTED ||
         ReasonOfText(status.error_message()) == Reason::kLearnerUnsupported;
}

// A call of KV.RangeStream that has a deadline for each message, instead of one for all.
class RangeMessages {
 public:
  using Deadline = std::chrono::system_clock::time_point;

  RangeMessages(const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context,
                const RangeRequest& request, Deadline deadline)
      : context_(context),
        call_(etcdserverpb::KV::Stub(channel).AsyncRangeStream(context, request, &queue_, this)),
        is_open_(Await(deadline)) {}
  ~RangeMessages() {
    queue_.Shutdown();
    void* tag = nullptr;
    bool ok = false;
    while (queue_.Next(&tag, &ok)) {
    }
  }

  // Returns false at the end of the stream.
  bool Read(etcdserverpb::RangeStreamResponse* message, Deadline deadline) {
    if (!is_open_) return false;
    call_->Read(message, this);
    return Await(deadline);
  }

  // Returns how the stream has ended. Call it once, after Read has returned false or the call was
  // cancelled.
  grpc::Status Finish(Deadline deadline) {
    grpc::Status status;
    call_->Finish(&status, this);
    Await(deadline);
    if (!is_late_) return status;
    return {grpc::StatusCode::DEADLINE_EXCEEDED, "no keys came within --command-timeout"};
  }

 private:
  bool Await(Deadline deadline) {
    void* tag = nullptr;
    bool ok = false;
    if (queue_.AsyncNext(&tag, &ok, deadline) == grpc::CompletionQueue::GOT_EVENT) return ok;
    is_late_ = true;
    context_->TryCancel();
    queue_.Next(&tag, &ok);
    return false;
  }

  grpc::ClientContext* const context_;
  grpc::CompletionQueue queue_;
  bool is_late_ = false;
  const std::unique_ptr<grpc::ClientAsyncReader<etcdserverpb::RangeStreamResponse>> call_;
  const bool is_open_;
};

// Reads one range, at the revision that its first call finds.
class RangeReader {
 public:
  RangeReader(Client* client, const RangeRequest* request, const OnRangePart* on_part)
      : client_(client), request_(*request), on_part_(*on_part), pager_(*request) {}

  RangeResult Run() {
    CallResult result = ReadFirst();
    while (result.verdict == Verdict::kDone && !is_complete_ && !is_unwanted_) {
      const std::vector<std::string>& endpoints = client_->options().endpoints;
      size_t endpoint = std::ranges::find(endpoints, result.endpoint) - endpoints.begin();
      if (std::exchange(was_interrupted_, false)) ++endpoint;
      result = client_->ReadAtLength(endpoint, std::bind_front(&RangeReader::ReadMore, this));
    }
    if (is_unwanted_) result = {Verdict::kFailed, "cancelled", "", grpc::StatusCode::CANCELLED};
    return {result, first_ ? 0 : pager_.keys_read()};
  }

 private:
  using Deadline = RangeMessages::Deadline;

  CallResult ReadFirst() {
    const bool in_parts = MayComeInParts(request_);
    const RangeRequest request = in_parts ? pager_.NextPage() : request_;
    RangeResponse page;
    CallResult result = client_->Read([&](const auto& channel, grpc::ClientContext* context) {
      page.Clear();
      return etcdserverpb::KV::Stub(channel).Range(context, request, &page);
    });
    if (result.verdict != Verdict::kDone) return result;
    pager_.OnPage(page);
    if (!in_parts || !page.more()) {
      is_complete_ = true;
      on_part_(page, /*is_first=*/true, /*is_last=*/true);
      return result;
    }
    cluster_ = page.header().cluster_id();
    page.clear_more();
    page.clear_count();
    first_ = std::move(page);
    return result;
  }

  // Makes one attempt. Returns OK if it got any further, so that the next one has the full time.
  grpc::Status ReadMore(const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context,
                        Deadline deadline) {
    const int64_t before = pager_.keys_read();
    const grpc::Status status = uses_stream_ ? ReadStream(channel, context, deadline)
                                             : ReadPage(channel, context, deadline);
    if (status.ok() || is_unwanted_) return grpc::Status::OK;
    if (uses_stream_ && LacksRangeStream(status)) {
      uses_stream_ = false;
      return grpc::Status::OK;
    }
    // If the error is final, the next attempt gets it again.
    was_interrupted_ = pager_.keys_read() > before;
    if (was_interrupted_) return grpc::Status::OK;
    // A serializable read has come to a member that lags behind the first one.
    if (ReasonOfText(status.error_message()) == Reason::kFutureRevision) {
      return {grpc::StatusCode::UNAVAILABLE, status.error_message()};
    }
    return status;
  }

  grpc::Status ReadStream(const std::shared_ptr<grpc::Channel>& channel,
                          grpc::ClientContext* context, Deadline deadline) {
    const int64_t before = pager_.keys_read();
    RangeMessages messages(channel, context, pager_.rest(), deadline);
    etcdserverpb::RangeStreamResponse message;
    RangeResponse last;  // without its keys
    while (!is_unwanted_ && messages.Read(&message, deadline)) {
      last.Swap(message.mutable_range_response());
      pager_.OnKeys(last);
      GiveKeysOf(&last);
      // The time that the reader of the output takes does not count.
      deadline = client_->clock()->Now() + client_->options().command_timeout;
    }
    if (is_unwanted_) context->TryCancel();
    grpc::Status status = messages.Finish(deadline);
    if (!status.ok() || is_unwanted_) return status;
    if (!last.has_header()) {
      return {grpc::StatusCode::INTERNAL, "the stream has ended without its last message"};
    }
    return Complete(last.header(), before + last.count());
  }

  grpc::Status ReadPage(const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context,
                        Deadline deadline) {
    context->set_deadline(deadline);
    RangeResponse page;
    grpc::Status status = etcdserverpb::KV::Stub(channel).Range(context, pager_.NextPage(), &page);
    if (!status.ok()) return status;
    const int64_t before = pager_.keys_read();
    pager_.OnPage(page);
    GiveKeysOf(&page);
    if (is_unwanted_ || !pager_.is_done()) return status;
    return Complete(page.header(), before + page.count());
  }

  // Takes the keys out of an answer, and passes them on.
  void GiveKeysOf(RangeResponse* answer) {
    if (answer->kvs().empty()) return;
    RangeResponse part;
    part.mutable_kvs()->Swap(answer->mutable_kvs());
    Give(part, /*is_last=*/false);
  }

  grpc::Status Complete(const etcdserverpb::ResponseHeader& header, int64_t count) {
    if (header.cluster_id() != cluster_) {
      return {grpc::StatusCode::FAILED_PRECONDITION,
              "the keys came from different clusters; check --endpoints"};
    }
    RangeResponse end;
    end.set_count(count);
    end.set_more(count > pager_.keys_read());
    Give(end, /*is_last=*/true);
    is_complete_ = true;
    return grpc::Status::OK;
  }

  void Give(const RangeResponse& part, bool is_last) {
    if (first_) is_unwanted_ = !on_part_(*first_, /*is_first=*/true, /*is_last=*/false);
    first_.reset();
    if (!is_unwanted_) is_unwanted_ = !on_part_(part, /*is_first=*/false, is_last);
  }

  Client* const client_;
  const RangeRequest& request_;
  const OnRangePart& on_part_;
  KeyPager pager_;
  // The first part is held until there is a second, so that an early failure leaves no output.
  std::optional<RangeResponse> first_;
  uint64_t cluster_ = 0;
  bool uses_stream_ = true;
  bool was_interrupted_ = false;  // the last attempt has failed after it had read some keys
  bool is_complete_ = false;
  bool is_unwanted_ = false;  // `on_part_` has returned false
};

}  // namespace

RangeResult ReadInParts(Client* client, const RangeRequest& request, const OnRangePart& on_part) {
  // If a compaction overtakes the newest revision before any part was given, take a newer one.
  constexpr int kTries = 3;
  for (int tries = 1;; ++tries) {
    RangeResult result = RangeReader(client, &request, &on_part).Run();
    const bool was_overtaken =
        result.keys == 0 && ReasonOfText(result.call.error) == Reason::kCompacted;
    if (!was_overtaken || request.revision() > 0 || tries == kTries) return result;
  }
}

}  // namespace raftkv::tools::ctl
