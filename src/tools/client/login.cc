#include "tools/client/login.h"

#include "common/errors/wire_texts.h"
#include "rpc.grpc.pb.h"

namespace raftkv::tools::ctl {

Status Login::Prepare() {
  std::lock_guard lock(mutex_);
  if (password_) return Status::Ok();
  RAFTKV_ASSIGN_OR_RETURN(password_, ask_());
  return Status::Ok();
}

grpc::Status Login::Identify(const std::shared_ptr<grpc::Channel>& channel,
                             std::chrono::system_clock::time_point deadline,
                             grpc::ClientContext* context) {
  std::lock_guard lock(mutex_);
  if (!token_) {
    grpc::ClientContext login;
    login.set_deadline(deadline);
    etcdserverpb::AuthenticateRequest request;
    request.set_name(user_);
    request.set_password(password_.value_or(""));
    etcdserverpb::AuthenticateResponse response;
    const grpc::Status status =
        etcdserverpb::Auth::NewStub(channel)->Authenticate(&login, request, &response);
    if (!status.ok() && ReasonOfText(status.error_message()) != Reason::kAuthNotEnabled) {
      return {status.error_code(), "can't log in as " + user_ + ": " + status.error_message()};
    }
    token_ = response.token();
  }
  if (!token_->empty()) context->AddMetadata("token", *token_);
  return grpc::Status::OK;
}

bool Login::Expire(std::string_view message) {
  if (!WantsLogin(message)) return false;
  std::lock_guard lock(mutex_);
  token_.reset();
  return true;
}

bool WantsLogin(std::string_view message) {
  const Reason reason = ReasonOfText(message);
  // A call without a token gets the last one if authentication has been turned on since.
  return reason == Reason::kInvalidAuthToken || reason == Reason::kAuthOldRevision ||
         reason == Reason::kUserEmpty;
}

}  // namespace raftkv::tools::ctl
