#include "server/grpc/method_server.h"

#include <atomic>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "common/etcd_errors.h"
#include "common/log.h"
#include "server/admission/call_pacer.h"
#include "server/grpc/call_fields.h"
#include "server/grpc/incoming_stream.h"
#include "server/grpc/stall_timer.h"
#include "server/grpc/two_way_call.h"
#include "server/net/rpc_status.h"

namespace raftkv::server {
namespace {

using Message = google::protobuf::Message;

}  // namespace

// A call with one request.
class MethodServer::RequestCall : public Served, public ServerCall {
 public:
  RequestCall(rpc::EventLoop* loop, Incoming* stream)
      : ServerCall(stream->method()->cost), loop_(loop), stream_(stream) {
    stream->NameConnection(&context);
    context.client_left = &client_left_;
  }

  void Begin() {
    if (const auto& timeout = stream_->fields().timeout) {
      deadline_ = loop_->SetTimer(rpc::EventLoop::Clock::now() + *timeout, [this] { Expire(); });
    }
  }

  // Served
  void OnMessage(std::string message) override {
    if (std::exchange(has_request_, true)) {
      stream_->Finish(rpc::kInternalCode, "more than one request");
      return;
    }
    const StatusOr<bool> may_wait =
        Arrive(*stream_->method(), loop_, message, stream_->fields().timeout);
    if (!may_wait.ok()) return FinishStream(may_wait.status(), stream_);
    if (!*may_wait) return Serve(std::move(message));
    waiting_request_ = std::move(message);
    stream_->CountKept(std::ssize(waiting_request_));
    AwaitTurn(loop_, [this] {
      stream_->CountKept(-std::ssize(waiting_request_));
      if (client_left_) return context.EndWrite();
      Serve(std::exchange(waiting_request_, {}));
    });
  }
  void Serve(std::string&& message) {
    request_ = message;
    trace.SetRequestBytes(message.size());
    if (message.size() <= kKeptBytesMax && !stream_->fields().Token().empty()) {
      request_ = kept_request_.emplace(std::move(message));
    }
    method_runs_ = true;
    const Method& method = *stream_->method();
    if (Status status = stream_->fields().ReadContext(method, &context); !status.ok())
      return Finish(status, nullptr);
    method.serve(this);
  }
  void OnMessagesEnd() override {
    if (!has_request_) stream_->Finish(rpc::kInternalCode, "there was no request");
  }
  void OnClosed() override {
    loop_->CancelTimer(deadline_);
    stall_timer_.reset();
    client_left_.store(true, std::memory_order_relaxed);
    stream_ = nullptr;
    if (!method_runs_) delete this;
  }

  // ServerCall
  void ReadCredentials() override { context.credentials = stream_->MakeCredentials(); }
  bool HasCredentials() const override { return stream_->HasCredentials(); }
  Shortcut GetShortcut() const override {
    if (!kept_request_) return {};
    return {stream_->fields().Token(), stream_->recent_logins()};
  }
  bool Read(Message* request) override { return memory.Parse(request_, request); }

 protected:
  rpc::ConnectionOwner LimitedClient(const Admission& /*admission*/) const override {
    return stream_->LimitedClient();
  }
  // Ends the call. On the loop's thread.
  void End(const Status& status) {
    method_runs_ = false;
    if (stream_ != nullptr) {
      FinishStream(status, stream_);
    } else {
      delete this;
    }
  }

  rpc::EventLoop* const loop_;
  Incoming* stream_;  // null: the client has gone
  std::unique_ptr<StallTimer> stall_timer_;

 private:
  // A larger request is freed at once. It costs so much that the gate's shortcut gains nothing.
  static constexpr size_t kKeptBytesMax = 1024;

  // Ends the call for the client. The method goes on, so a write may still take effect.
  void Expire() {
    client_left_.store(true, std::memory_order_relaxed);
    stream_->AbandonDeferred();
    stream_->Finish(ToGrpcCode(Code::kDeadlineExceeded), "context deadline exceeded",
                    {{kOutcomeMeta, OutcomeOf(Status(Code::kOutcomeUnknown, ""))}});
  }

  rpc::EventLoop::Timer deadline_;
  std::atomic<bool> client_left_{false};
  std::string waiting_request_;              // until its client's rate and earlier writes allow it
  std::optional<std::string> kept_request_;  // for the gate's shortcut
  std::string_view request_;  // unless it is kept, valid only while Method::serve runs
  bool has_request_ = false;
  bool method_runs_ = false;
};

class MethodServer::UnaryCall final : public RequestCall {
 public:
  using RequestCall::RequestCall;
  ~UnaryCall() override { loop_->CancelTimer(memory_timer_); }

  void OnFinish(const Status& status, AnyResponse* response) override {
    status_ = status;
    if (status.ok()) {
      is_counted_ = response->is_counted();
      answer_ = response->Encode();
    }
    if (loop_->IsThisThread()) {
      Answer();
    } else {
      loop_->Post([this] { Answer(); });
    }
  }

 private:
  void Answer() {
    // A scan's answer is counted already.
    if (stream_ != nullptr && !is_counted_ && stream_->LacksRoomFor(answer_)) {
      answer_ = {};
      status_ = ErrTooManyRequests();
    }
    if (stream_ != nullptr && status_.ok()) {
      if (pacer_ != nullptr) pacer_->Charge(answer_.size());
      // Other scans may be waiting for this memory. A status can't follow a part of a message.
      if (is_counted_) stream_->ExemptUnsent();
      if (is_counted_ || !answer_.deferred.empty()) {
        stall_timer_ = std::make_unique<StallTimer>(loop_, stream_, stream_->stall_max(), [this] {
          stream_->AbandonDeferred();
          stream_->Cancel();
        });
      }
      const bool may_have_borrowed = is_counted_ && answer_.deferred.empty();
      stream_->SendAny(std::exchange(answer_, {}), IsChange(stream_->method()->kind));
      if (may_have_borrowed) WatchBorrowedMemory();
    }
    End(status_);
  }

  void WatchBorrowedMemory() {
    if (stream_ == nullptr || !stream_->room().HasBorrowed(stream_->unsent_bytes())) return;
    memory_timer_ =
        loop_->SetTimer(rpc::EventLoop::Clock::now() + std::chrono::milliseconds(20), [this] {
          if (stream_ == nullptr || !stream_->room().MustCancel(context.holder()))
            return WatchBorrowedMemory();
          LogWarning(
              "cancelled a large answer that its client had not read yet, because memory is short; "
              "read in pages, or raise the memory limit, unsent_bytes={}",
              stream_->unsent_bytes());
          stream_->Cancel();
        });
  }

  bool is_counted_ = false;  // the answer's memory, as that of a scan
  rpc::EventLoop::Timer memory_timer_;
  Status status_;
  EncodedMessage answer_;
};

// A call that is answered with a stream of messages. The method sends one at a time, on a thread
// that may wait.
class MethodServer::AnswerStream final : public RequestCall {
 public:
  using RequestCall::RequestCall;

  void OnSent() override { EndWrite(/*client_there=*/!has_stalled_); }
  void OnClosed() override {
    EndWrite(/*client_there=*/false);
    RequestCall::OnClosed();
  }

  bool Write(const Message& response) override {
    std::unique_lock lock(mutex_);
    writing_ = true;
    loop_->Post([this, message = Encode(response)] {
      if (stream_ == nullptr || has_stalled_) return EndWrite(/*client_there=*/false);
      stream_->Send(message);
      stall_timer_ = std::make_unique<StallTimer>(loop_, stream_, stream_->stall_max(),
                                                  [this] { OnStalled(); });
    });
    written_.wait(lock, [this] { return !writing_; });
    return client_there_;
  }
  void OnFinish(const Status& status, AnyResponse*) override {
    loop_->Post([this, status] { End(status); });
  }

 private:
  // Frees the method's thread and files. The client gets the error if it ever reads on.
  void OnStalled() {
    has_stalled_ = true;
    const Status stalled(Code::kDeadlineExceeded,
                         "raftkv: the stream was ended because its client had stopped reading; "
                         "start it again, and read without long pauses");
    FinishStream(stalled, stream_);
    EndWrite(/*client_there=*/false);
  }

  void EndWrite(bool client_there) {
    std::lock_guard lock(mutex_);
    writing_ = false;
    client_there_ = client_there;
    written_.notify_one();
  }

  bool has_stalled_ = false;  // used by the loop's thread only
  std::mutex mutex_;
  std::condition_variable written_;
  bool writing_ = false;
  bool client_there_ = true;
};

void MethodServer::Incoming::OnHeaders() {
  has_begun_ = true;
  if (fields_.has_malformed_timeout)
    return Finish(rpc::kInternalCode, "malformed grpc-timeout: it is a number and one of HMSmun");
  if (method_ == nullptr && server_->refusal_of_others_)
    return FinishStream(server_->refusal_of_others_(unknown_path_), this);
  if (method_ == nullptr) return Finish(rpc::kUnimplementedCode, "unknown method " + unknown_path_);
  if (method_->kind == CallClass::kRenewal) connection()->Favor();
  if (!IsFrequent(method_->kind)) NoteIfOperator(*caller_, *method_);
  if (method_->serve_stream) {
    Admit<TwoWayCall>();
  } else if (method_->streams) {
    Admit<AnswerStream>();
  } else {
    Admit<UnaryCall>();
  }
}

MethodServer::MethodServer(const Methods& methods, rpc::EventLoop* loop, size_t message_bytes_max,
                           TakePlainRequest take_plain, std::chrono::milliseconds stall_max,
                           size_t connections_max, BufferRoom* room)
    : loop_(loop),
      take_plain_(std::move(take_plain)),
      stall_max_(stall_max),
      server_(loop,
              {.message_bytes_max = message_bytes_max,
               .connections_max = connections_max,
               .room = room},
              [this](const std::shared_ptr<const rpc::Caller>& caller) -> rpc::Stream* {
                return new Incoming(this, caller);
              }) {
  for (const Method& method : methods) methods_[method.path] = &method;
}

}  // namespace raftkv::server
