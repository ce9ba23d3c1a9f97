// Sends one request to a server, and receives its answer.
#pragma once

#include <google/protobuf/message.h>

#include <memory>
#include <string>
#include <string_view>

#include "common/encoded_message.h"
#include "rpc/connection.h"

namespace raftkv::bench {

// The gRPC status codes that the client itself sets, besides those in rpc/connection.h.
inline constexpr int kUnknownCode = 2;
inline constexpr int kDeadlineExceededCode = 4;

class UnaryCall final : public rpc::Stream {
 public:
  class Caller {
   public:
    virtual ~Caller() = default;
    // Reports that the call has ended. This function may destroy the call.
    virtual void OnCallEnd() = 0;
  };

  // Creates a call of the method that `path` names. `path` and `caller` must outlive the call.
  UnaryCall(std::string_view path, const google::protobuf::Message& request, Caller* caller);

  std::string_view path() const { return path_; }
  // Sends the request, on the connection that has taken the call.
  void SendRequest();
  // Ends a call that no connection has taken.
  void Fail(int code, std::string message);
  // Ends a call that a connection has taken, without telling the caller.
  static void Cancel(std::unique_ptr<UnaryCall> call);

  // These return how the call has ended.
  int code() const { return code_; }
  const std::string& error() const { return error_; }
  const std::string& answer() const { return answer_; }  // encoded

 protected:
  void OnField(std::string_view name, std::string_view value) override;
  void OnMessage(std::string message) override { answer_ = std::move(message); }
  void OnMessagesEnd() override {}
  void OnClosed() override;

 private:
  const std::string_view path_;
  Caller* caller_;  // null: nobody waits for the call, and it destroys itself
  EncodedMessage request_;
  bool has_status_ = false;
  int code_ = rpc::kUnavailableCode;
  std::string error_;
  std::string answer_;
};

}  // namespace raftkv::bench
