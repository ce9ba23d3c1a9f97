// Takes a new stream for MethodServer, reads its header fields, and hands it to a call of the right
// kind. Only method_server.cc and those calls use it.
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "common/etcd_errors.h"
#include "server/admission/call_pacer.h"
#include "server/grpc/call_fields.h"
#include "server/grpc/caller_connection.h"
#include "server/grpc/deferred_sender.h"
#include "server/grpc/method_server.h"

namespace raftkv::server {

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
  void NameConnection(RequestContext* context) const { context->client = ConnectionOf(*caller_); }
  std::chrono::milliseconds stall_max() const { return server_->stall_max_; }
  const BufferRoom& room() const { return server_->server_.room(); }
  RecentLogins* recent_logins() const { return &server_->recent_logins_; }
  Credentials MakeCredentials() const { return fields_.MakeCredentials(*caller_); }
  bool HasCredentials() const { return fields_.HasCredentials(*caller_); }
  bool MayBeLimited() const { return method_->MayBeLimited(); }
  // A call that says it was passed on does not log in by its certificate, but is limited by it.
  rpc::ConnectionOwner LimitedClient() const {
    rpc::ConnectionOwner client = method_->admission->ClientOf(MakeCredentials());
    client.certificate = caller_->certificate_name;
    return client;
  }
  // Returns whether `response` must be refused for lack of memory. Only a range can be asked for again.
  bool LacksRoomFor(const EncodedMessage& response) const {
    size_t bytes = response.head.size();
    for (const auto& piece : response.rest) bytes += piece->size();
    return bytes > MemoryBudget::kSmallBytes &&
           method_->path.starts_with("/etcdserverpb.KV/Range") && !connection()->HasRoomFor(bytes);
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
    MeetCaller(*caller_, "");
    auto call = std::make_unique<Call>(server_->loop_, this);
    caller_->holder = static_cast<ClientConnection*>(caller_->service_state.get())->holder();
    call->memory.SetHolder(caller_->holder);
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

}  // namespace raftkv::server
