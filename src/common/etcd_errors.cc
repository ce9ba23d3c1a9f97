#include "common/etcd_errors.h"

#include <string>
#include <string_view>

namespace raftkv {
namespace {

// Begins each error that says that the write was applied. raftkvctl matches this text too.
constexpr std::string_view kApplied = "raftkv: the write was applied once, at revision ";

std::string AppliedAt(int64_t revision) {
  return std::string(kApplied) + std::to_string(revision) + "; ";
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

Status ErrCompacted() {
  return {Code::kOutOfRange, "etcdserver: mvcc: required revision has been compacted"};
}

Status ErrFutureRevision() {
  return {Code::kOutOfRange, "etcdserver: mvcc: required revision is a future revision"};
}

Status ErrLeaseNotFound() { return {Code::kNotFound, "etcdserver: requested lease not found"}; }

Status ErrLeaseExists() { return {Code::kFailedPrecondition, "etcdserver: lease already exists"}; }

Status ErrLeaseTtlTooLarge() { return {Code::kOutOfRange, "etcdserver: too large lease TTL"}; }

Status ErrRequestTooLarge() { return {Code::kInvalidArgument, "etcdserver: request is too large"}; }

Status ErrTooManyRequests() { return {Code::kResourceExhausted, "etcdserver: too many requests"}; }

Status ErrPermissionDenied() { return {Code::kPermissionDenied, "etcdserver: permission denied"}; }

Status ErrInvalidAuthToken() { return {Code::kUnauthenticated, "etcdserver: invalid auth token"}; }

Status ErrAuthOldRevision() {
  return {Code::kInvalidArgument, "etcdserver: revision of auth store is old"};
}

Status ErrAuthFailed() {
  return {Code::kInvalidArgument, "etcdserver: authentication failed, invalid user ID or password"};
}

Status ErrAuthNotEnabled() {
  return {Code::kFailedPrecondition, "etcdserver: authentication is not enabled"};
}

Status ErrInvalidAuthMgmt() {
  return {Code::kInvalidArgument, "etcdserver: invalid auth management"};
}

Status ErrRootUserNotExist() {
  return {Code::kFailedPrecondition, "etcdserver: root user does not exist"};
}

Status ErrRootRoleNotExist() {
  return {Code::kFailedPrecondition, "etcdserver: root user does not have root role"};
}

Status ErrUserEmpty() { return {Code::kInvalidArgument, "etcdserver: user name is empty"}; }

Status ErrUserExists() {
  return {Code::kFailedPrecondition, "etcdserver: user name already exists"};
}

Status ErrUserNotFound() { return {Code::kFailedPrecondition, "etcdserver: user name not found"}; }
Status ErrRoleEmpty() { return {Code::kInvalidArgument, "etcdserver: role name is empty"}; }

Status ErrRoleExists() {
  return {Code::kFailedPrecondition, "etcdserver: role name already exists"};
}

Status ErrRoleNotFound() { return {Code::kFailedPrecondition, "etcdserver: role name not found"}; }

Status ErrRoleNotGranted() {
  return {Code::kFailedPrecondition, "etcdserver: role is not granted to the user"};
}

Status ErrPermissionNotGranted() {
  return {Code::kFailedPrecondition, "etcdserver: permission is not granted to the role"};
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
         status == ErrUserEmpty() || status == ErrAuthOldRevision();
}

Status ErrNoLeader() { return {Code::kUnavailable, "etcdserver: no leader"}; }
Status ErrNotLeader() { return {Code::kFailedPrecondition, "etcdserver: not leader"}; }
Status ErrTimeout() { return {Code::kUnavailable, "etcdserver: request timed out"}; }

Status ErrTimeoutLeaderFail() {
  return {Code::kUnavailable,
          "etcdserver: request timed out, possibly due to previous leader failure"};
}

Status ErrStopped() { return {Code::kUnavailable, "etcdserver: server stopped"}; }
Status ErrMemberNotFound() { return {Code::kNotFound, "etcdserver: member not found"}; }

Status ErrBadLeaderTransferee() {
  return {Code::kFailedPrecondition, "etcdserver: bad leader transferee"};
}

Status ErrTooManyDeletes(uint64_t keys_max, uint64_t key_bytes_max) {
  return {Code::kInvalidArgument,
          "raftkv: this would delete more than " + std::to_string(keys_max) + " keys (or " +
              std::to_string(key_bytes_max) + " bytes of keys) at once; delete in smaller ranges"};
}

Status ErrSessionSequenceStale() {
  return {Code::kFailedPrecondition,
          "raftkv: the session has already gone past this sequence number"};
}

Status ErrSessionUnknown() {
  return {Code::kFailedPrecondition,
          "raftkv: the session does not exist or has expired; start again at sequence 1"};
}

Status ErrTooManySessions() { return {Code::kResourceExhausted, "raftkv: too many sessions"}; }

Status ErrSessionAnswerTooLarge(int64_t revision) {
  return {Code::kOutOfRange,
          AppliedAt(revision) + "its answer was too large to be kept for a repetition"};
}

Status ErrSessionAnswerWithheld(int64_t revision) {
  return {Code::kOutOfRange,
          AppliedAt(revision) +
              "its answer is not repeated, because authentication has been turned on since"};
}

Status ErrAnswerTooLarge(int64_t revision) {
  return {Code::kResourceExhausted,
          AppliedAt(revision) +
              "its answer was too large to be given: read in parts, with a limit, at that "
              "revision or the one before it"};
}

Status ErrReadTooLarge(size_t bytes_max) {
  return {Code::kResourceExhausted, "raftkv: the answer would take more than " +
                                        std::to_string(bytes_max) +
                                        " bytes; read in parts, with a limit"};
}

Status ErrMembersTooOld() {
  return {Code::kFailedPrecondition,
          "raftkv: some member runs a version that does not know this kind of write; upgrade all "
          "members first"};
}

Status ErrNoSpace() {
  return {Code::kResourceExhausted, "etcdserver: mvcc: database space exceeded"};
}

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
  return {Code::kFailedPrecondition,
          "etcdserver: can only promote a learner member which is in sync with leader"};
}
Status ErrTooManyLearners() {
  return {Code::kFailedPrecondition, "etcdserver: too many learner members in cluster"};
}
Status ErrUnhealthy() { return {Code::kUnavailable, "etcdserver: unhealthy cluster"}; }
Status ErrLearnerUnsupported() {
  return {Code::kUnavailable, "etcdserver: rpc not supported for learner"};
}

Status OutcomeUnknown(const Status& status) { return {Code::kOutcomeUnknown, status.message()}; }

bool SaysApplied(const Status& status) { return status.message().starts_with(kApplied); }

}  // namespace raftkv
