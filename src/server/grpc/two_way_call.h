// Carries out a gRPC call that streams in both directions. Only method_server.cc uses it.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <list>
#include <memory>
#include <string>
#include <utility>

#include "server/grpc/incoming_stream.h"
#include "server/grpc/stream_pacer.h"

namespace raftkv::server {

class MethodServer::TwoWayCall final : public Served, public StreamCall {
 public:
  TwoWayCall(rpc::EventLoop* loop, Incoming* stream)
      : StreamCall(stream->method()->cost), loop_(loop), stream_(stream) {}

  void Begin() {
    const Method& method = *stream_->method();
    if (Status status = stream_->fields().ReadContext(method, &context); !status.ok())
      return Finish(status);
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
    pacer_ = std::make_unique<StreamPacer>(method.admission, loop_, stream_->LimitedClient());
    CallPacer& opening = pacer_->responses();
    const Status status =
        opening.Admit(0, /*is_stream=*/true, Pace::kUsual, stream_->fields().timeout);
    if (!status.ok()) return Finish(status);
    if (!opening.Defer([this, &method] { method.serve_stream(this); })) method.serve_stream(this);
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
    if (!pacer_ || left_ || !pacer_->responses().Defer([this] { TellWritten(); })) TellWritten();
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
  bool Parse(google::protobuf::Message* request) override {
    return memory.Parse(request_, request);
  }
  void StartWrite(EncodedMessage message) override {
    if (finishing_) return;
    loop_->Post([this, message = std::move(message)]() mutable {
      writing_ = true;
      if (stream_ == nullptr) return OnSent();
      // Clients don't repeat a stream that has begun.
      if (!std::exchange(has_written_, true) && stream_->LacksRoomFor(message))
        return FinishStream(ErrTooManyRequests(), stream_);
      if (stream_->MayBeLimited()) Pacer().responses().Charge(message.size());
      stream_->SendAny(std::move(message));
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

  // The limit may be younger than the stream, whose token may have expired since.
  StreamPacer& Pacer() {
    if (pacer_) return *pacer_;
    rpc::ConnectionOwner client = stream_->LimitedClient();
    client.user = user;
    pacer_ = std::make_unique<StreamPacer>(stream_->method()->admission, loop_, client);
    return *pacer_;
  }
  // The opening of the stream has paid for its first request. Only watches have further ones that count,
  // and those that cancel a watch free its memory.
  bool WaitsForRate() {
    return has_read_ && !requests_.empty() && !left_ && stream_ != nullptr &&
           (pacer_ || stream_->MayBeLimited()) && !CancelsWatch(requests_.front()) &&
           Pacer().DefersRequest(requests_.front().size(), [this] { TellRead(); });
  }
  static bool CancelsWatch(const std::string& bytes) {
    constexpr size_t kCancelBytesMax = 13;
    etcdserverpb::WatchRequest request;
    return bytes.size() <= kCancelBytesMax && request.ParseFromString(bytes) &&
           request.has_cancel_request();
  }
  void TellWritten() {
    if (!finished_) handler_->OnWritten();
  }

  // Passes on the next request, if the method waits for one.
  void TellRead() {
    if (telling_ || finished_) return;
    telling_ = true;
    while (reading_ && (!requests_.empty() || requests_end_) && !WaitsForRate()) {
      reading_ = false;
      has_read_ = true;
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
    const bool was_waiting = pacer_ && pacer_->responses().Cancel();
    if (was_waiting && handler_ == nullptr) Finish({Code::kCancelled, "context canceled"});
    if (handler_ == nullptr) return;
    if (pacer_ && pacer_->is_deferring_request()) requests_.clear();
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
  std::unique_ptr<StreamPacer> pacer_;  // null unless there are rate limits
  rpc::EventLoop::Timer timer_;         // for the deadline
  rpc::EventLoop::Timer read_timer_;
  // Those that the method has not read. An empty deque would take 600 bytes of each idle stream.
  std::list<std::string> requests_;
  bool requests_end_ = false;
  std::string request_;  // that was read last
  bool reading_ = false;
  bool has_read_ = false;
  bool has_written_ = false;
  bool telling_ = false;
  bool writing_ = false;
  bool left_ = false;
  bool has_expired_ = false;
  // Finish has been called. No more tasks may be posted: they could run after the call is deleted.
  std::atomic<bool> finishing_{false};
  bool finished_ = false;
};

}  // namespace raftkv::server
