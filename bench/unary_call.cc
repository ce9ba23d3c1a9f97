#include "bench/unary_call.h"

#include <charconv>
#include <utility>

#include "common/percent.h"

namespace raftkv::bench {

UnaryCall::UnaryCall(std::string_view path, const google::protobuf::Message& request,
                     Caller* caller)
    : path_(path), caller_(caller), request_{request.SerializeAsString(), {}} {}

void UnaryCall::SendRequest() {
  Send(request_);
  EndMessages();
}

void UnaryCall::Fail(int code, std::string message) {
  code_ = code;
  error_ = std::move(message);
  caller_->OnCallEnd();
}

void UnaryCall::Cancel(std::unique_ptr<UnaryCall> call) {
  call->caller_ = nullptr;
  call.release()->Stream::Cancel();  // OnClosed follows
}

void UnaryCall::OnField(std::string_view name, std::string_view value) {
  if (name == "grpc-status") {
    has_status_ = true;
    code_ = kUnknownCode;
    std::from_chars(value.data(), value.data() + value.size(), code_);
  } else if (name == "grpc-message") {
    error_ = PercentDecode(value).value_or(std::string(value));
  } else if (name == ":status" && value != "200") {
    code_ = kUnknownCode;
    error_ = "the server has answered with the HTTP status " + std::string(value);
  }
}

void UnaryCall::OnClosed() {
  if (!has_status_ && error_.empty()) error_ = "the server has cut off the call";
  if (caller_ == nullptr) {
    delete this;
  } else {
    caller_->OnCallEnd();
  }
}

}  // namespace raftkv::bench
