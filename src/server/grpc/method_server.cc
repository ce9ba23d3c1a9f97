#include "server/grpc/method_server.h"

#include <atomic>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "common/etcd_errors.h"
#include "common/log.h"
#include "server/activity/rate_limiter.h"
#include "server/grpc/call_fields.h"
#include "server/grpc/caller_connection.h"
#include "server/grpc/deferred_sender.h"
#include "server/grpc/stall_timer.h"
#include "server/net/rpc_status.h"
#include "store/mvcc/encoded_keys.h"

namespace raftkv::server {
namespace {

using Message = google::protobuf::Message;

}  // namespace

// Carries out a call once its method is known. Its functions run on the loop's thread. It deletes
// itself when both the method and the client are done with it.
class MethodServer::Served {
 public:
  virtual ~Served() = default;
  virtual void OnMessage(std::string message) = 0;
  virtual void OnMessagesEnd() = 0;
  virtual void OnSent() {}
  // The stream is gone.
  virtual void OnClosed() = 0;
};

// The stream of a call. Finds the method, and passes on the rest.
class MethodServer::Incoming final : public rpc::Stream {
 public:
  Incoming(MethodServer* server, std::shared_ptr<const rpc::Caller> caller)
      : server_(server), caller_(std::move(caller)) {}

  const Method* method() const { return method_; }
  const CallFields& fields() const { return fields_; }
  void NameConnection(RequestContext* context) const {
    context->connection = caller_->connection;
    context->client = ConnectionOf(*caller_);
  }
  std::chrono::milliseconds stall_max() const { return server_->stall_max_; }
  const MemoryBudget& memory() const { return server_->server_.memory(); }
  RecentLogins* recent_logins() const { return &server_->recent_logins_; }
  Credentials MakeCredentials() const { return fields_.MakeCredentials(*caller_); }
  bool HasCredentials() const { return fields_.HasCredentials(*caller_); }
  bool MayBeLimited() const { return method_->limiter != nullptr && method_->limiter->is_active(); }
  std::unique_ptr<CallPacer> MakePacer() const {
    return method_->limiter->Pace(server_->loop_, MakeCredentials());
  }
  // Works like Send, but the message need not be in memory.
  void SendAny(EncodedMessage&& message, bool answers_write = false) {
    if (message.deferred.empty()) return Send(message);
    sender_ = std::make_shared<DeferredSender>(server_->loop_, &server_->chunk_readers_, this,
                                               std::move(message), answers_write);
  }
  void AbandonDeferred() {
    if (sender_ != nullptr) sender_->Abandon();
  }

 protected:
  void OnField(std::string_view name, std::string_view value) override {
    if (has_begun_) return;  // trailers mean nothing here
    if (method_ == nullptr && (!name.starts_with(':') || name == ":authority")) {
      other_fields_.emplace_back(name, value);
    }
    if (name == ":path") {
      const auto method = server_->methods_.find(value);
      if (method != server_->methods_.end()) {
        method_ = method->second;
      } else {
        unknown_path_ = value;
      }
    } else if (name == ":method") {
      http_method_ = value;
    } else {
      if (name == "user-agent") MeetCaller(*caller_, value);
      fields_.Read(name, value);
    }
  }
  void OnHeaders() override;
  bool TakesPlainRequest() override {
    if (method_ != nullptr || server_->take_plain_ == nullptr) return false;
    has_begun_ = true;
    other_fields_.emplace_back(":method", std::move(http_method_));
    other_fields_.emplace_back(":path", std::move(unknown_path_));
    CountKept(kUncountedCallBytes);
    plain_ = server_->take_plain_(server_->loop_, this, *caller_);
    plain_->OnHead(std::exchange(other_fields_, {}));
    return true;
  }
  void OnMessage(std::string message) override {
    if (plain_ != nullptr) return plain_->OnBody(std::move(message));
    if (served_ != nullptr) served_->OnMessage(std::move(message));
  }
  void OnMessagesEnd() override {
    if (plain_ != nullptr) plain_->OnBodyEnd();
    if (served_ != nullptr) served_->OnMessagesEnd();
  }
  void OnSent() override {
    if (sender_ != nullptr && !sender_->OnSent()) return;
    sender_ = nullptr;
    if (plain_ != nullptr) plain_->OnSent();
    if (served_ != nullptr) served_->OnSent();
  }
  void OnClosed() override {
    if (plain_ != nullptr) plain_->OnClosed();
    if (served_ != nullptr) served_->OnClosed();
    delete this;
  }

 private:
  // A call that holds no CallMemory counts among its connection's buffers.
  static constexpr ptrdiff_t kUncountedCallBytes = 2 << 10;

  // Begins a call, which deletes itself, or refuses it for lack of memory.
  template <typename Call>
  void Admit() {
    auto call = std::make_unique<Call>(server_->loop_, this);
    if (memory().is_limited()) {
      caller_->holder = ConnectionOf(*caller_)->holder();
      call->memory.SetHolder(caller_->holder);
    }
    if (call->memory.Open()) {
      served_ = call.get();
      return call.release()->Begin();
    }
    CountKept(kUncountedCallBytes);
    FinishStream(ErrTooManyRequests(), this);
  }

  MethodServer* const server_;
  const std::shared_ptr<const rpc::Caller> caller_;
  const Method* method_ = nullptr;
  std::string unknown_path_;
  std::string http_method_;
  rpc::Fields other_fields_;  // kept only while the request may be for somebody else
  std::shared_ptr<PlainRequest> plain_;
  std::shared_ptr<DeferredSender> sender_;
  bool has_begun_ = false;
  CallFields fields_;
  Served* served_ = nullptr;
};

// A call with one request.
class MethodServer::RequestCall : public Served, public ServerCall {
 public:
  RequestCall(rpc::EventLoop* loop, Incoming* stream)
      : ServerCall(stream->method()->admission), loop_(loop), stream_(stream) {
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
    if (!stream_->MayBeLimited() || IsHealthCheck(*stream_->method(), message))
      return Serve(std::move(message));
    pacer_ = stream_->MakePacer();
    const Status status =
        pacer_->Admit(message.size(), /*is_stream=*/false, stream_->fields().timeout);
    if (!status.ok()) return FinishStream(status, stream_);
    const auto waiting = std::make_shared<std::string>(std::move(message));
    stream_->CountKept(std::ssize(*waiting));
    const auto serve = [this, waiting] {
      stream_->CountKept(-std::ssize(*waiting));
      if (!client_left_) Serve(std::move(*waiting));
    };
    if (!pacer_->Defer(serve)) serve();
  }
  void Serve(std::string&& message) {
    request_ = message;
    trace.SetRequestBytes(message.size());
    if (message.size() <= kKeptBytesMax && !stream_->fields().Token().empty()) {
      request_ = kept_request_.emplace(std::move(message));
    }
    method_runs_ = true;
    const Method& method = *stream_->method();
    if (Status status = stream_->fields().ReadContext(method, &context); !status.ok()) {
      Finish(status, nullptr);
      return;
    }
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
  std::unique_ptr<CallPacer> pacer_;  // null unless there are rate limits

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
  std::optional<std::string> kept_request_;  // for the gate's shortcut
  std::string_view request_;  // unless it is kept, valid only while Method::serve runs
  bool has_request_ = false;
  bool method_runs_ = false;
};

class MethodServer::UnaryCall final : public RequestCall {
 public:
  UnaryCall(rpc::EventLoop* loop, Incoming* stream) : RequestCall(loop, stream) {
    context.unsent_answer = &scan_token_;
    context.encoded_keys = &keys_;
  }
  ~UnaryCall() override { loop_->CancelTimer(memory_timer_); }

  bool Write(const Message&) override { return false; }
  void OnFinish(const Status& status, Message* response) override {
    status_ = status;
    if (status.ok()) {
      answer_ = keys_.keys() == 0 ? EncodeAnswer(*response) : keys_.TakeAnswer(*response);
    }
    if (loop_->IsThisThread()) {
      Answer();
    } else {
      loop_->Post([this] { Answer(); });
    }
  }

 private:
  // A scan's answer is counted already, and that of a write can't be asked for again.
  bool LacksMemory() const {
    if (scan_token_ != nullptr || stream_->method()->path != "/etcdserverpb.KV/Range") return false;
    size_t bytes = 0;
    for (const auto& piece : answer_.rest) bytes += piece->size();
    return bytes > MemoryBudget::kSmallBytes && !stream_->connection()->HasRoomFor(bytes);
  }

  void Answer() {
    if (stream_ != nullptr && LacksMemory()) {
      answer_ = {};
      status_ = ErrTooManyRequests();
    }
    if (stream_ != nullptr && status_.ok()) {
      if (pacer_ != nullptr) pacer_->Charge(answer_.size());
      if (scan_token_ != nullptr) {
        // Other scans may be waiting for this memory. A status can't follow a part of a message.
        stream_->ExemptUnsent();
        ReleaseEachPieceWhenSent(scan_token_, &answer_);
      }
      if (scan_token_ != nullptr || !answer_.deferred.empty()) {
        stall_timer_ = std::make_unique<StallTimer>(loop_, stream_, stream_->stall_max(), [this] {
          stream_->AbandonDeferred();
          stream_->Cancel();
        });
      }
      const bool may_have_borrowed = scan_token_ != nullptr && answer_.deferred.empty();
      stream_->SendAny(std::exchange(answer_, {}), stream_->method()->changes);
      if (may_have_borrowed) WatchBorrowedMemory();
    }
    End(status_);
  }

  // An answer that is larger than the pool of memory lives on what the caches don't use yet.
  void WatchBorrowedMemory() {
    if (stream_ == nullptr || stream_->unsent_bytes() <= stream_->memory().pool_bytes()) return;
    memory_timer_ =
        loop_->SetTimer(rpc::EventLoop::Clock::now() + std::chrono::milliseconds(20), [this] {
          if (stream_ == nullptr || !stream_->memory().IsShort()) return WatchBorrowedMemory();
          LogWarning(
              "cancelled a large answer that its client had not read yet, because memory is short; "
              "read in pages, or raise the memory limit, unsent_bytes={}",
              stream_->unsent_bytes());
          stream_->Cancel();
        });
  }

  std::shared_ptr<UnsentAnswer> scan_token_;  // see RequestContext::unsent_answer
  store::EncodedKeys keys_;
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
  void OnFinish(const Status& status, Message*) override {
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

class MethodServer::TwoWayCall final : public Served, public StreamCall {
 public:
  TwoWayCall(rpc::EventLoop* loop, Incoming* stream)
      : StreamCall(stream->method()->admission), loop_(loop), stream_(stream) {}

  void Begin() {
    const Method& method = *stream_->method();
    if (Status status = stream_->fields().ReadContext(method, &context); !status.ok()) {
      Finish(status);
      return;
    }
    if (context.deadline != std::chrono::system_clock::time_point::max()) {
      const auto left = context.deadline - std::chrono::system_clock::now();
      timer_ = loop_->SetTimer(rpc::EventLoop::Clock::now() + left, [this] {
        has_expired_ = true;
        Leave();
      });
    }
    stream_->NameConnection(&context);
    context.credentials = stream_->MakeCredentials();
    if (!stream_->MayBeLimited()) return method.serve_stream(this);
    pacer_ = stream_->MakePacer();
    const Status status = pacer_->Admit(0, /*is_stream=*/true, stream_->fields().timeout);
    if (!status.ok()) return Finish(status);
    if (!pacer_->Defer([this, &method] { method.serve_stream(this); })) method.serve_stream(this);
  }

  // Served
  void OnMessage(std::string message) override {
    stream_->CountKept(std::ssize(message) + kRequestOverhead);
    requests_.push_back(std::move(message));
    // The client may send a window full of others, and then has to wait.
    if (requests_.size() >= kRequestsMax) stream_->HoldMessages(true);
    TellRead();
  }
  void OnMessagesEnd() override {
    requests_end_ = true;
    TellRead();
  }
  void OnSent() override {
    if (!std::exchange(writing_, false) || finished_) return;
    // To the method, a client that is over its rate looks like one that reads slowly.
    if (pacer_ == nullptr || left_ || !pacer_->Defer([this] { TellWritten(); })) TellWritten();
  }
  void OnClosed() override {
    stream_ = nullptr;
    if (finished_) {
      End();
    } else {
      Leave();
      OnSent();  // a write under way ends too
    }
  }

  // StreamCall. The loop's thread does what other threads ask for.
  void Serve(Handler* handler) override { handler_ = handler; }
  void StartRead() override {
    if (finishing_) return;
    memory.ReleaseRequest();
    if (!loop_->IsThisThread()) {
      loop_->Post([this] {
        reading_ = true;
        TellRead();
      });
      return;
    }
    reading_ = true;
    if (telling_ || (requests_.empty() && !requests_end_)) return;
    // The handler may hold a lock now. Unlike a posted task, a timer can be cancelled.
    loop_->CancelTimer(read_timer_);
    read_timer_ = loop_->SetTimer({}, [this] { TellRead(); });
  }
  bool Parse(Message* request) override { return memory.Parse(request_, request); }
  void StartWrite(EncodedMessage message) override {
    if (finishing_) return;
    loop_->Post([this, message = std::move(message)]() mutable {
      writing_ = true;
      if (stream_ != nullptr) {
        if (stream_->MayBeLimited()) Charge(message.size());
        stream_->SendAny(std::move(message));
      } else {
        OnSent();
      }
    });
  }
  void OnFinish(const Status& status) override {
    finishing_ = true;
    // Never at once: the caller may still use the call.
    loop_->Post([this, status] {
      finished_ = true;
      if (stream_ == nullptr) {
        End();
      } else if (has_expired_ && status.code() == Code::kCancelled) {
        // Methods can't tell a deadline from a client that has gone.
        FinishStream({Code::kDeadlineExceeded, "context deadline exceeded"}, stream_);
      } else {
        FinishStream(status, stream_);
      }
    });
  }

 private:
  static constexpr size_t kRequestsMax = 16;
  static constexpr ptrdiff_t kRequestOverhead = sizeof(std::string);

  void Charge(size_t bytes) {
    // The limit may be younger than the stream, whose token may have expired since.
    if (const rpc::Slot* const slot = context.client->slot(); pacer_ == nullptr && slot != nullptr)
      pacer_ = std::make_unique<CallPacer>(stream_->method()->limiter, loop_, slot->Owner());
    if (pacer_ != nullptr) pacer_->Charge(bytes);
  }
  void TellWritten() {
    if (!finished_) handler_->OnWritten();
  }

  // Passes on the next request, if the method waits for one.
  void TellRead() {
    if (telling_ || finished_) return;
    telling_ = true;
    while (reading_ && (!requests_.empty() || requests_end_)) {
      reading_ = false;
      const bool has_request = !requests_.empty();
      if (has_request) {
        if (stream_ != nullptr) stream_->CountKept(-std::ssize(request_) - kRequestOverhead);
        request_.swap(requests_.front());  // unlike an assignment, this lets go of its buffer
        requests_.pop_front();
        if (requests_.empty() && stream_ != nullptr) stream_->HoldMessages(false);
      }
      handler_->OnRead(has_request);
    }
    telling_ = false;
  }

  // The client has gone, or its deadline has passed.
  void Leave() {
    if (std::exchange(left_, true)) return;
    const bool was_waiting = pacer_ != nullptr && pacer_->Cancel();
    if (was_waiting && handler_ == nullptr) Finish({Code::kCancelled, "context canceled"});
    if (handler_ == nullptr) return;
    requests_end_ = true;
    TellRead();
    handler_->OnCancelled();
    if (was_waiting) TellWritten();
  }

  void End() {
    loop_->CancelTimer(timer_);
    if (handler_ != nullptr) handler_->OnDone();
    loop_->CancelTimer(read_timer_);
    delete this;
  }

  rpc::EventLoop* const loop_;
  Incoming* stream_;  // null: it has ended
  Handler* handler_ = nullptr;
  std::unique_ptr<CallPacer> pacer_;  // null unless there are rate limits
  rpc::EventLoop::Timer timer_;       // for the deadline
  rpc::EventLoop::Timer read_timer_;
  std::deque<std::string> requests_;  // that the method has not read
  bool requests_end_ = false;
  std::string request_;  // that was read last
  bool reading_ = false;
  bool telling_ = false;
  bool writing_ = false;
  bool left_ = false;
  bool has_expired_ = false;
  // Finish has been called. No more tasks may be posted: they could run after the call is deleted.
  std::atomic<bool> finishing_{false};
  bool finished_ = false;
};

void MethodServer::Incoming::OnHeaders() {
  has_begun_ = true;
  if (fields_.has_malformed_timeout) {
    Finish(rpc::kInternalCode, "malformed grpc-timeout: it is a number and one of HMSmun");
    return;
  }
  if (method_ == nullptr) {
    Finish(rpc::kUnimplementedCode, "unknown method " + unknown_path_);
    return;
  }
  if (method_->admission.rank == MemoryBudget::kRenewal) connection()->Favor();
  if (!method_->is_frequent) NoteIfOperator(*caller_, *method_);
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
                           size_t connections_max, rpc::ServerGroup* group)
    : loop_(loop),
      take_plain_(std::move(take_plain)),
      stall_max_(stall_max),
      server_(loop,
              {.message_bytes_max = message_bytes_max,
               .connections_max = connections_max,
               .group = group},
              [this](const std::shared_ptr<const rpc::Caller>& caller) -> rpc::Stream* {
                return new Incoming(this, caller);
              }) {
  for (const Method& method : methods) methods_[method.path] = &method;
}

}  // namespace raftkv::server
