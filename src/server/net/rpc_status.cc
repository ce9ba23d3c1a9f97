#include "server/net/rpc_status.h"

#include "common/etcd_errors.h"

namespace raftkv::server {

grpc::StatusCode ToGrpcCode(Code code) {
  switch (code) {
    case Code::kOk:
      return grpc::StatusCode::OK;
    case Code::kInvalidArgument:
      return grpc::StatusCode::INVALID_ARGUMENT;
    case Code::kNotFound:
      return grpc::StatusCode::NOT_FOUND;
    case Code::kAlreadyExists:
      return grpc::StatusCode::ALREADY_EXISTS;
    case Code::kFailedPrecondition:
    case Code::kNotLeader:
      return grpc::StatusCode::FAILED_PRECONDITION;
    case Code::kOutOfRange:
      return grpc::StatusCode::OUT_OF_RANGE;
    case Code::kResourceExhausted:
      return grpc::StatusCode::RESOURCE_EXHAUSTED;
    case Code::kUnavailable:
    case Code::kDropped:
    case Code::kOutcomeUnknown:
      return grpc::StatusCode::UNAVAILABLE;
    case Code::kDeadlineExceeded:
      return grpc::StatusCode::DEADLINE_EXCEEDED;
    case Code::kCancelled:
      return grpc::StatusCode::CANCELLED;
    case Code::kUnimplemented:
      return grpc::StatusCode::UNIMPLEMENTED;
    case Code::kPermissionDenied:
      return grpc::StatusCode::PERMISSION_DENIED;
    case Code::kUnauthenticated:
      return grpc::StatusCode::UNAUTHENTICATED;
    case Code::kUnknown:
      return grpc::StatusCode::UNKNOWN;
    case Code::kCorruption:
      return grpc::StatusCode::DATA_LOSS;
    case Code::kIoError:
    case Code::kInternal:
      return grpc::StatusCode::INTERNAL;
  }
  return grpc::StatusCode::UNKNOWN;
}

Code FromGrpcCode(grpc::StatusCode code) {
  for (const Code ours :
       {Code::kOk, Code::kInvalidArgument, Code::kNotFound, Code::kAlreadyExists,
        Code::kFailedPrecondition, Code::kOutOfRange, Code::kResourceExhausted, Code::kUnavailable,
        Code::kDeadlineExceeded, Code::kCancelled, Code::kUnimplemented, Code::kPermissionDenied,
        Code::kUnauthenticated, Code::kUnknown, Code::kCorruption}) {
    if (ToGrpcCode(ours) == code) return ours;
  }
  return Code::kInternal;
}

grpc::Status ToGrpc(const Status& status) { return {ToGrpcCode(status.code()), status.message()}; }

const char* OutcomeOf(const Status& status) {
  if (status.code() == Code::kOutcomeUnknown) return "unknown";
  return SaysApplied(status) ? "applied" : "not-applied";
}

int ToHttpStatus(Code code) {
  switch (code) {
    case Code::kOk:
      return 200;
    case Code::kInvalidArgument:
    case Code::kOutOfRange:
    case Code::kFailedPrecondition:
      return 400;
    case Code::kUnauthenticated:
      return 401;
    case Code::kPermissionDenied:
      return 403;
    case Code::kNotFound:
      return 404;
    case Code::kAlreadyExists:
      return 409;
    case Code::kResourceExhausted:
      return 429;
    case Code::kUnimplemented:
      return 501;
    case Code::kUnavailable:
    case Code::kNotLeader:
    case Code::kDropped:
    case Code::kOutcomeUnknown:
    case Code::kDeadlineExceeded:
    case Code::kCancelled:
      return 503;
    case Code::kCorruption:
    case Code::kIoError:
    case Code::kInternal:
    case Code::kUnknown:
      return 500;
  }
  return 500;
}

}  // namespace raftkv::server
