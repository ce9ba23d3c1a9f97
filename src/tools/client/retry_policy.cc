#include "tools/client/retry_policy.h"

#include <algorithm>

#include "common/errors/wire_texts.h"
#include "tools/client/login.h"

namespace raftkv::tools::ctl {
namespace {

// Errors that follow from the request and the replicated state alone.
bool IsFinal(grpc::StatusCode code) {
  switch (code) {
    case grpc::StatusCode::INVALID_ARGUMENT:
    case grpc::StatusCode::OUT_OF_RANGE:
    case grpc::StatusCode::NOT_FOUND:
    case grpc::StatusCode::ALREADY_EXISTS:
    case grpc::StatusCode::FAILED_PRECONDITION:
    case grpc::StatusCode::PERMISSION_DENIED:
    case grpc::StatusCode::UNAUTHENTICATED:
    case grpc::StatusCode::UNIMPLEMENTED:
      return true;
    default:
      return false;
  }
}

// Errors a server gives before it proposes anything.
bool DidNothing(grpc::StatusCode code, Reason reason) {
  return code == grpc::StatusCode::RESOURCE_EXHAUSTED ||
         (code == grpc::StatusCode::UNAVAILABLE &&
          (reason == Reason::kUnhealthy || reason == Reason::kLearnerUnsupported ||
           reason == Reason::kMemberStuck));
}

// Returns whether an error leaves open what an earlier attempt of the write did. Either the session
// no longer remembers it, or the server refused the write before it looked at the session.
bool SaysNothingOfEarlierTries(grpc::StatusCode code, std::string_view message) {
  const Reason reason = ReasonOfText(message);
  return code == grpc::StatusCode::PERMISSION_DENIED || code == grpc::StatusCode::UNAUTHENTICATED ||
         WantsLogin(message) || reason == Reason::kSessionUnknown ||
         reason == Reason::kSessionSequenceStale || reason == Reason::kTooManyDeletes;
}

}  // namespace

Verdict RetryPolicy::OnNotSent() {
  ++attempts_;
  const bool once = kind_ == CallKind::kOnce || kind_ == CallKind::kProbe;
  return once ? Verdict::kFailed : Verdict::kRetry;
}

Verdict RetryPolicy::OnLoginFailed(grpc::StatusCode code) {
  if (code == grpc::StatusCode::DEADLINE_EXCEEDED) ++timed_attempts_;
  const Verdict verdict = OnNotSent();
  return IsFinal(code) ? OnDeadline() : verdict;
}

Verdict RetryPolicy::OnStatus(grpc::StatusCode code, std::string_view message) {
  ++attempts_;
  ++timed_attempts_;
  if (code == grpc::StatusCode::OK) return Verdict::kDone;
  const Reason reason = ReasonOfText(message);
  if (reason == Reason::kApplied) return Verdict::kApplied;
  if (reason == Reason::kMemberStuck && kind_ != CallKind::kProbe && kind_ != CallKind::kOnce) {
    return Verdict::kRetry;
  }
  if (kind_ == CallKind::kWrite && !may_have_taken_effect_ && reason == Reason::kTooManySessions) {
    kind_ = CallKind::kOnce;
    without_session_ = true;
    return Verdict::kRetry;
  }
  if (may_have_taken_effect_ && SaysNothingOfEarlierTries(code, message)) return Verdict::kUnknown;
  if (IsFinal(code) || kind_ == CallKind::kProbe) return Verdict::kFailed;
  const bool worth_retrying =
      code == grpc::StatusCode::UNAVAILABLE || code == grpc::StatusCode::DEADLINE_EXCEEDED;
  if (kind_ == CallKind::kRead) return worth_retrying ? Verdict::kRetry : Verdict::kFailed;
  if (!DidNothing(code, reason)) may_have_taken_effect_ = true;
  if (kind_ == CallKind::kOnce || kind_ == CallKind::kChange) return OnDeadline();
  if (worth_retrying || may_have_taken_effect_) return Verdict::kRetry;
  return Verdict::kFailed;
}

Verdict RetryPolicy::OnDeadline() const {
  return may_have_taken_effect_ ? Verdict::kUnknown : Verdict::kFailed;
}

std::chrono::milliseconds RetryPolicy::AttemptTimeout(std::chrono::milliseconds total,
                                                      std::chrono::milliseconds remaining,
                                                      size_t endpoints) const {
  if (endpoints < 2 || timed_attempts_ >= 2) return remaining;
  return std::min(remaining, total / 4);
}

std::chrono::milliseconds BackoffAfter(size_t attempts, size_t endpoints) {
  if (attempts == 0 || attempts % endpoints != 0) return std::chrono::milliseconds(0);
  const size_t round = std::min<size_t>(attempts / endpoints, 5);
  return std::chrono::milliseconds(50 << (round - 1));
}

}  // namespace raftkv::tools::ctl
