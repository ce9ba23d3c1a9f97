#include "common/status.h"

#include <cerrno>
#include <cstring>

#include "common/errors/remedies.h"

namespace raftkv {

std::string_view CodeName(Code code) {
  switch (code) {
    case Code::kOk:
      return "ok";
    case Code::kInvalidArgument:
      return "invalid_argument";
    case Code::kNotFound:
      return "not_found";
    case Code::kAlreadyExists:
      return "already_exists";
    case Code::kFailedPrecondition:
      return "failed_precondition";
    case Code::kOutOfRange:
      return "out_of_range";
    case Code::kResourceExhausted:
      return "resource_exhausted";
    case Code::kUnavailable:
      return "unavailable";
    case Code::kDeadlineExceeded:
      return "deadline_exceeded";
    case Code::kCancelled:
      return "cancelled";
    case Code::kUnimplemented:
      return "unimplemented";
    case Code::kPermissionDenied:
      return "permission_denied";
    case Code::kUnauthenticated:
      return "unauthenticated";
    case Code::kUnknown:
      return "unknown";
    case Code::kCorruption:
      return "corruption";
    case Code::kIoError:
      return "io_error";
    case Code::kInternal:
      return "internal";
    case Code::kNotLeader:
      return "not_leader";
    case Code::kDropped:
      return "dropped";
    case Code::kOutcomeUnknown:
      return "outcome_unknown";
  }
  return "unknown_code";
}

Status SystemError(const std::string& what) {
  const char* const remedy = errno == ENOSPC || errno == EDQUOT ? full_disk_remedy.load() : "";
  return {Code::kIoError, "can't " + what + ": " + std::strerror(errno) + remedy};
}

std::string Status::ToString() const {
  if (ok()) return "ok";
  return std::string(CodeName(code_)) + ": " + message_;
}

}  // namespace raftkv
