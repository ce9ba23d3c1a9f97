#include "common/etcd_errors.h"

#include <string>

#include "common/errors/wire_texts.h"

namespace raftkv {
namespace {

Status WireError(Code code, Reason reason, const std::string& rest = "") {
  return {code, std::string(TextOfReason(reason)) + rest, reason};
}

Status AppliedAt(Code code, int64_t revision, const std::string& rest) {
  return WireError(code, Reason::kApplied,
                   ", at revision " + std::to_string(revision) + "; " + rest);
}

}  // namespace

// Codes are those of etcd's gRPC errors; the server maps them one to one.

Status ErrEmptyKey() { return {Code::kInvalidArgument, "etcdserver: key is not provided"}; }
Status ErrKeyNotFound() { return {Code::kInvalidArgument, "etcdserver: key not found"}; }
Status ErrValueProvided() { return {Code::kInvalidArgument, "etcdserver: value is provided"}; }
Status ErrLeaseProvided() { return {Code::kInvalidArgument, "etcdserver: lease is provided"}; }

Status ErrTooManyOps() {
  return {Code::kInvalidArgument, "etcdserver: too many operations in txn request"};
}

Status ErrDuplicateKey() {
  return {Code::kInvalidArgument, "etcdserver: duplicate key given in txn request"};
}

Status ErrInvalidSortOption() {
  return {Code::kInvalidArgument, "etcdserver: invalid sort option"};
}

Status ErrCompacted() { return WireError(Code::kOutOfRange, Reason::kCompacted); }

Status ErrFutureRevision() { return WireError(Code::kOutOfRange, Reason::kFutureRevision); }

Status ErrLeaseNotFound() { return WireError(Code::kNotFound, Reason::kLeaseNotFound); }

Status ErrLeaseExists() { return WireError(Code::kFailedPrecondition, Reason::kLeaseExists); }

Status ErrLeaseTtlTooLarge() { return {Code::kOutOfRange, "etcdserver: too large lease TTL"}; }

Status ErrRequestTooLarge() { return WireError(Code::kInvalidArgument, Reason::kRequestTooLarge); }

Status ErrTooManyRequests() { return {Code::kResourceExhausted, "etcdserver: too many requests"}; }

Status ErrPermissionDenied() {
  return WireError(Code::kPermissionDenied, Reason::kPermissionDenied);
}

Status ErrInvalidAuthToken() {
  return WireError(Code::kUnauthenticated, Reason::kInvalidAuthToken);
}

Status ErrAuthOldRevision() { return WireError(Code::kInvalidArgument, Reason::kAuthOldRevision); }

Status ErrAuthFailed() { return WireError(Code::kInvalidArgument, Reason::kAuthFailed); }

Status ErrAuthNotEnabled() { return WireError(Code::kFailedPrecondition, Reason::kAuthNotEnabled); }

Status ErrInvalidAuthMgmt() { return WireError(Code::kInvalidArgument, Reason::kInvalidAuthMgmt); }

Status ErrRootUserNotExist() {
  return WireError(Code::kFailedPrecondition, Reason::kRootUserNotExist);
}

Status ErrRootRoleNotExist() {
  return WireError(Code::kFailedPrecondition, Reason::kRootRoleNotExist);
}

Status ErrUserEmpty() { return WireError(Code::kInvalidArgument, Reason::kUserEmpty); }

Status ErrUserExists() { return WireError(Code::kFailedPrecondition, Reason::kUserExists); }

Status ErrUserNotFound() { return WireError(Code::kFailedPrecondition, Reason::kUserNotFound); }
Status ErrRoleEmpty() { return {Code::kInvalidArgument, "etcdserver: role name is empty"}; }

Status ErrRoleExists() { return WireError(Code::kFailedPrecondition, Reason::kRoleExists); }

Status ErrRoleNotFound() { return WireError(Code::kFailedPrecondition, Reason::kRoleNotFound); }

Status ErrRoleNotGranted() { return WireError(Code::kFailedPrecondition, Reason::kRoleNotGranted); }

Status ErrPermissionNotGranted() {
  return WireError(Code::kFailedPrecondition, Reason::kPermissionNotGranted);
}

Status ErrPermissionNotGiven() {
  return {Code::kInvalidArgument, "etcdserver: permission not given"};
}

Status ErrAskAgain() {
  return {Code::kUnavailable,
          "raftkv: authentication was turned on during this request; try again"};
}

Status ErrCatchingUp() {
  return {Code::kUnavailable,
          "raftkv: this member is still catching up with the cluster; try again, or ask another"};
}

bool IsRefusedByRights(const Status& status) {
  return status.code() == Code::kPermissionDenied || status.code() == Code::kUnauthenticated ||
         status.reason() == Reason::kUserEmpty || status.reason() == Reason::kAuthOldRevision;
}

Status ErrNoLeader() { return WireError(Code::kUnavailable, Reason::kNoLeader); }
Status ErrNotLeader() { return WireError(Code::kFailedPrecondition, Reason::kNotLeader); }
Status ErrTimeout() { return {Code::kUnavailable, "etcdserver: request timed out"}; }

Status ErrTimeoutLeaderFail() {
  return {Code::kUnavailable,
          "etcdserver: request timed out, possibly due to previous leader failure"};
}

Status ErrStopped() { return WireError(Code::kUnavailable, Reason::kStopped); }
Status ErrMemberNotFound() { return {Code::kNotFound, "etcdserver: member not found"}; }

Status ErrBadLeaderTransferee() {
  return {Code::kFailedPrecondition, "etcdserver: bad leader transferee"};
}

Status ErrTooManyDeletes(uint64_t keys_max, uint64_t key_bytes_max) {
  return WireError(Code::kInvalidArgument, Reason::kTooManyDeletes,
                   " " + std::to_string(keys_max) + " keys (or " + std::to_string(key_bytes_max) +
                       " bytes of keys) at once; delete in smaller ranges");
}

Status ErrSessionSequenceStale() {
  return WireError(Code::kFailedPrecondition, Reason::kSessionSequenceStale);
}

Status ErrSessionUnknown() {
  return WireError(Code::kFailedPrecondition, Reason::kSessionUnknown,
                   " or has expired; start again at sequence 1");
}

Status ErrTooManySessions() {
  return WireError(Code::kResourceExhausted, Reason::kTooManySessions);
}

Status ErrSessionAnswerTooLarge(int64_t revision) {
  return AppliedAt(Code::kOutOfRange, revision,
                   "its answer was too large to be kept for a repetition");
}

Status ErrSessionAnswerWithheld(int64_t revision) {
  return AppliedAt(Code::kOutOfRange, revision,
                   "its answer is not repeated, because authentication has been turned on since");
}

Status ErrAnswerTooLarge(int64_t revision) {
  return AppliedAt(Code::kResourceExhausted, revision,
                   "its answer was too large to be given: read in parts, with a limit, at that "
                   "revision or the one before it");
}

Status ErrReadTooLarge(size_t bytes_max) {
  return {Code::kResourceExhausted, "raftkv: the answer would take more than " +
                                        std::to_string(bytes_max) +
                                        " bytes; read in parts, with a limit"};
}

Status ErrMembersTooOld() {
  return {Code::kFailedPrecondition,
          "raftkv: some member runs a version that does not know this kind of write; upgrade all "
          "members first. If the upgrade is held, run raftkvctl upgrade finalize"};
}

Status ErrNoSpace() { return WireError(Code::kResourceExhausted, Reason::kNoSpace); }

Status ErrCorrupt() { return {Code::kCorruption, "etcdserver: corrupt cluster"}; }

Status ErrMemberExists() {
  return {Code::kFailedPrecondition, "etcdserver: member ID already exist"};
}
Status ErrPeerUrlExists() {
  return {Code::kFailedPrecondition, "etcdserver: Peer URLs already exists"};
}
Status ErrNotEnoughStarted() {
  return {Code::kFailedPrecondition,
          "etcdserver: re-configuration failed due to not enough started members"};
}
Status ErrBadMemberUrls() {
  return {Code::kInvalidArgument, "etcdserver: given member URLs are invalid"};
}
Status ErrNotLearner() {
  return {Code::kFailedPrecondition, "etcdserver: can only promote a learner member"};
}
Status ErrLearnerNotReady() {
  return WireError(Code::kFailedPrecondition, Reason::kLearnerNotReady);
}
Status ErrTooManyLearners() {
  return {Code::kFailedPrecondition, "etcdserver: too many learner members in cluster"};
}
Status ErrUnhealthy() { return WireError(Code::kUnavailable, Reason::kUnhealthy); }
Status ErrLearnerUnsupported() { return WireError(Code::kUnavailable, Reason::kLearnerUnsupported); }

Status OutcomeUnknown(const Status& status) {
  return {Code::kOutcomeUnknown, status.message(), status.reason()};
}

bool SaysApplied(const Status& status) { return status.reason() == Reason::kApplied; }

}  // namespace raftkv
