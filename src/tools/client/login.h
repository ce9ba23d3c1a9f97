// Logs in to a cluster, and adds the token to each call.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include <grpcpp/channel.h>
#include <grpcpp/client_context.h>
#include <grpcpp/support/status.h>

#include "common/status.h"

namespace raftkv::tools::ctl {

// Holds one user's login, which several clients may share. Calls block. Thread-safe.
class Login {
 public:
  // Returns the user's password. Called again only if it fails.
  using AskPassword = std::function<StatusOr<std::string>()>;

  Login(std::string user, AskPassword ask) : user_(std::move(user)), ask_(std::move(ask)) {}

  // Gets the password, which takes long if a person types it. Call it before a call's timeout
  // starts.
  Status Prepare();

  // Adds the token to a call's metadata, after logging in over `channel` if there is no token yet.
  // Adds nothing, and succeeds, if authentication is off. An error names the user and never the
  // password.
  grpc::Status Identify(const std::shared_ptr<grpc::Channel>& channel,
                        std::chrono::system_clock::time_point deadline,
                        grpc::ClientContext* context);

  // Returns whether a call failed with this message because the login has expired. The next call
  // then logs in again.
  bool Expire(std::string_view message);

 private:
  const std::string user_;
  const AskPassword ask_;
  std::mutex mutex_;
  std::optional<std::string> password_;
  std::optional<std::string> token_;  // empty: authentication was off at the login
};

// Returns whether a server's error message means that the client must log in again.
bool WantsLogin(std::string_view message);

}  // namespace raftkv::tools::ctl
