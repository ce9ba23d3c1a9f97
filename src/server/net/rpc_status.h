// Converts our status codes to gRPC's and HTTP's.
#pragma once

#include <grpcpp/support/status.h>

#include "common/status.h"

namespace raftkv::server {

// Returns gRPC's code for `code`. Errors that etcd has too get the same codes as in etcd.
grpc::StatusCode ToGrpcCode(Code code);
// Returns the code that a client of etcd expects for this error.
grpc::StatusCode ToGrpcCode(const Status& status);
grpc::Status ToGrpc(const Status& status);
// Returns a code that ToGrpcCode turns into `code`.
Code FromGrpcCode(grpc::StatusCode code);

int ToHttpStatus(Code code);

// The trailing metadata key that says what became of a failed write: "unknown", "applied" or
// "not-applied". The gRPC code alone can't say this.
inline constexpr char kOutcomeMeta[] = "raftkv-outcome";
const char* OutcomeOf(const Status& status);

}  // namespace raftkv::server
