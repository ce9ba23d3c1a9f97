#include "tools/client/watch_client.h"

#include <algorithm>
#include <chrono>
#include <optional>

#include "common/etcd_errors.h"
#include "common/stop.h"
#include "rpc.grpc.pb.h"

namespace raftkv::tools::ctl {
namespace {

using etcdserverpb::WatchResponse;
using std::chrono::milliseconds;

// Errors that every endpoint would give. A learner refuses watches; the next endpoint may not.
bool IsRefusal(grpc::StatusCode code) {
  switch (code) {
    case grpc::StatusCode::INVALID_ARGUMENT:
    case grpc::StatusCode::PERMISSION_DENIED:
    case grpc::StatusCode::UNAUTHENTICATED:
    case grpc::StatusCode::UNIMPLEMENTED:
      return true;
    default:
      return false;
  }
}

// Why the server cancelled a watch, without the words that Go's gRPC puts before an error's text.
std::string ReasonOf(const WatchResponse& response) {
  constexpr std::string_view kBeforeText = " desc = ";
  const std::string& reason = response.cancel_reason();
  const size_t before = reason.starts_with("rpc error: ") ? reason.find(kBeforeText) : reason.npos;
  return before == reason.npos ? reason : reason.substr(before + kBeforeText.size());
}

class ResumedWatch {
 public:
  ResumedWatch(Client* client, const etcdserverpb::WatchCreateRequest& request,
               const WatchHandlers& handlers, const std::stop_token& stop)
      : client_(client), request_(request), handlers_(handlers), stop_(stop) {}

  Status Run() {
    const auto give_up = client_->clock()->Now() + client_->options().command_timeout;
    const std::vector<std::string>& endpoints = client_->options().endpoints;
    for (size_t attempt = 0; !stop_.stop_requested(); ++attempt) {
      endpoint_ = endpoints[attempt % endpoints.size()];
      interrupted_ = false;
      const CallResult result =
          client_->Stream(endpoint_, [this](const auto& channel, grpc::ClientContext* context) {
            return Attempt(channel, context);
          });
      if (end_) return *end_;
      if (stop_.stop_requested()) break;
      // An endpoint that does not know watches may be a proxy whose server is away for a moment.
      if (IsRefusal(result.code) && (!started_ || result.code != grpc::StatusCode::UNIMPLEMENTED)) {
        return {Code::kFailedPrecondition, result.error};
      }
      const std::string error =
          result.verdict == Verdict::kDone ? "the server ended the watch" : result.error;
      if (interrupted_) {
        Notice("interrupted at " + endpoint_ + " (" + error +
               "); looking for an endpoint to go on");
        failures_ = 0;
      } else {
        ++failures_;
      }
      const milliseconds pause = BackoffAfter(failures_, endpoints.size());
      if (!started_ && client_->clock()->Now() + pause >= give_up) {
        return {Code::kUnavailable, error};
      }
      if (pause > milliseconds(0)) client_->clock()->SleepFor(pause);
    }
    return ErrStopRequested();
  }

 private:
  void Notice(const std::string& text) const {
    if (handlers_.notice) handlers_.notice(text);
  }

  grpc::Status Attempt(const std::shared_ptr<grpc::Channel>& channel,
                       grpc::ClientContext* context) {
    // A node that lost the others ends the watch then, in place of being silent.
    context->AddMetadata("hasleader", "true");
    etcdserverpb::Watch::Stub stub(channel);
    const auto stream = stub.Watch(context);
    const std::stop_callback cancel(stop_, [context] { context->TryCancel(); });
    etcdserverpb::WatchRequest message;
    *message.mutable_create_request() = request_;
    stream->Write(message);  // if it fails, Finish says why
    WatchResponse response;
    while (!end_ && stream->Read(&response)) {
      if (const std::string reason = ReasonOf(response); WantsLogin(reason)) {
        context->TryCancel();
        stream->Finish();
        return {grpc::StatusCode::UNAUTHENTICATED, reason};
      }
      Take(response);
    }
    if (end_) context->TryCancel();
    return stream->Finish();
  }

  void Take(const WatchResponse& response) {
    if (response.compact_revision() > 0) {
      end_ = Compacted(response.compact_revision());
    } else if (response.canceled()) {
      const std::string reason = ReasonOf(response);
      end_ = Status(Code::kFailedPrecondition,
                    reason.empty() ? "the server cancelled the watch" : reason);
    } else if (response.created()) {
      if (started_) Notice("goes on at " + endpoint_ + From());
      started_ = interrupted_ = true;
      if (request_.start_revision() == 0) GoOnFrom(response.header().revision() + 1);
    } else {
      if (!handlers_.response(response)) end_ = Status::Ok();
      // A response with events has all of the last one's revision. Its header may be further on
      // than the events when the watch is catching up.
      const bool progress = response.events().empty();
      GoOnFrom(1 + (progress ? response.header().revision()
                             : response.events().rbegin()->kv().mod_revision()));
    }
  }

  void GoOnFrom(int64_t revision) {
    request_.set_start_revision(std::max(revision, request_.start_revision()));
  }

  std::string From() const { return " from revision " + std::to_string(request_.start_revision()); }

  Status Compacted(int64_t compact_revision) const {
    return {Code::kOutOfRange, "the changes" + From() + " to " +
                                   std::to_string(compact_revision - 1) +
                                   " are compacted and can't be had any more; --rev=" +
                                   std::to_string(compact_revision) + " watches what came after"};
  }

  Client* const client_;
  etcdserverpb::WatchCreateRequest request_;  // start_revision moves on
  const WatchHandlers& handlers_;
  const std::stop_token stop_;
  std::string endpoint_;
  bool started_ = false;      // some endpoint has accepted it
  bool interrupted_ = false;  // the attempt that just ended had been accepted
  size_t failures_ = 0;       // attempts since then
  std::optional<Status> end_;
};

}  // namespace

Status Watch(Client* client, const etcdserverpb::WatchCreateRequest& request,
             const WatchHandlers& handlers, const std::stop_token& stop) {
  return ResumedWatch(client, request, handlers, stop).Run();
}

}  // namespace raftkv::tools::ctl
