#include "server/net/rpc_status.h"

#include <algorithm>
#include <iterator>

#include "common/errors/reason.h"
#include "common/etcd_errors.h"

namespace raftkv::server {
namespace {

struct CodeRow {
  Code ours;
  grpc::StatusCode of_grpc;
  int http;
};

// If several of ours have the same code in gRPC, the first is the one that it is read as.
constexpr CodeRow kCodeRows[] = {
    {Code::kOk, grpc::StatusCode::OK, 200},
    {Code::kInvalidArgument, grpc::StatusCode::INVALID_ARGUMENT, 400},
    {Code::kNotFound, grpc::StatusCode::NOT_FOUND, 404},
    {Code::kAlreadyExists, grpc::StatusCode::ALREADY_EXISTS, 409},
    {Code::kFailedPrecondition, grpc::StatusCode::FAILED_PRECONDITION, 400},
    {Code::kOutOfRange, grpc::StatusCode::OUT_OF_RANGE, 400},
    {Code::kResourceExhausted, grpc::StatusCode::RESOURCE_EXHAUSTED, 429},
    {Code::kUnavailable, grpc::StatusCode::UNAVAILABLE, 503},
    {Code::kDeadlineExceeded, grpc::StatusCode::DEADLINE_EXCEEDED, 503},
    {Code::kCancelled, grpc::StatusCode::CANCELLED, 503},
    {Code::kUnimplemented, grpc::StatusCode::UNIMPLEMENTED, 501},
    {Code::kPermissionDenied, grpc::StatusCode::PERMISSION_DENIED, 403},
    {Code::kUnauthenticated, grpc::StatusCode::UNAUTHENTICATED, 401},
    {Code::kUnknown, grpc::StatusCode::UNKNOWN, 500},
    {Code::kCorruption, grpc::StatusCode::DATA_LOSS, 500},
    {Code::kInternal, grpc::StatusCode::INTERNAL, 500},
    {Code::kIoError, grpc::StatusCode::INTERNAL, 500},
    {Code::kNotLeader, grpc::StatusCode::FAILED_PRECONDITION, 503},
    {Code::kDropped, grpc::StatusCode::UNAVAILABLE, 503},
    {Code::kOutcomeUnknown, grpc::StatusCode::UNAVAILABLE, 503},
};
static_assert(std::size(kCodeRows) == static_cast<size_t>(Code::kOutcomeUnknown) + 1);

CodeRow RowOf(Code code) {
  const CodeRow* const row = std::ranges::find(kCodeRows, code, &CodeRow::ours);
  return row != std::end(kCodeRows) ? *row : CodeRow{code, grpc::StatusCode::UNKNOWN, 500};
}

}  // namespace

grpc::StatusCode ToGrpcCode(Code code) { return RowOf(code).of_grpc; }

grpc::StatusCode ToGrpcCode(const Status& status) {
  // Another member would serve the call, but etcd's Go client knows this refusal only by this code.
  if (status.reason() == Reason::kLearnerUnsupported) return grpc::StatusCode::FAILED_PRECONDITION;
  return ToGrpcCode(status.code());
}

Code FromGrpcCode(grpc::StatusCode code) {
  const CodeRow* const row = std::ranges::find(kCodeRows, code, &CodeRow::of_grpc);
  return row != std::end(kCodeRows) ? row->ours : Code::kInternal;
}

grpc::Status ToGrpc(const Status& status) { return {ToGrpcCode(status), status.message()}; }

const char* OutcomeOf(const Status& status) {
  if (status.code() == Code::kOutcomeUnknown) return "unknown";
  return SaysApplied(status) ? "applied" : "not-applied";
}

int ToHttpStatus(Code code) { return RowOf(code).http; }

}  // namespace raftkv::server
