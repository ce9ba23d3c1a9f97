// Keeps gRPC's log messages off a tool's stderr.
#pragma once

#include <cstdlib>

// Newer versions of gRPC log through Abseil.
#if __has_include(<grpcpp/version_info.h>)
#include <grpcpp/version_info.h>
#endif
#if GRPC_CPP_VERSION_MINOR >= 65
#include <absl/log/globals.h>
#else
#include <grpc/support/log.h>
#endif

namespace raftkv::tools {

// A tool says by itself why a connection failed. Setting GRPC_VERBOSITY shows the messages again.
inline void SilenceGrpc() {
  if (std::getenv("GRPC_VERBOSITY") != nullptr) return;
#if GRPC_CPP_VERSION_MINOR >= 65
  absl::SetMinLogLevel(absl::LogSeverityAtLeast::kFatal);
#else
  gpr_set_log_function([](gpr_log_func_args*) {});
#endif
}

}  // namespace raftkv::tools
