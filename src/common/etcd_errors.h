// Makes errors with etcd's texts. Clients match on these texts, so they are part of the API.
#pragma once

#include <cstddef>
#include <cstdint>

#include "common/status.h"

namespace raftkv {

Status ErrEmptyKey();             // etcdserver: key is not provided
Status ErrKeyNotFound();          // etcdserver: key not found
Status ErrValueProvided();        // etcdserver: value is provided
Status ErrLeaseProvided();        // etcdserver: lease is provided
Status ErrTooManyOps();           // etcdserver: too many operations in txn request
Status ErrDuplicateKey();         // etcdserver: duplicate key given in txn request
Status ErrInvalidSortOption();    // etcdserver: invalid sort option
Status ErrCompacted();            // etcdserver: mvcc: required revision has been compacted
Status ErrFutureRevision();       // etcdserver: mvcc: required revision is a future revision
Status ErrLeaseNotFound();        // etcdserver: requested lease not found
Status ErrLeaseExists();          // etcdserver: lease already exists
Status ErrLeaseTtlTooLarge();     // etcdserver: too large lease TTL
Status ErrRequestTooLarge();      // etcdserver: request is too large
Status ErrTooManyRequests();      // etcdserver: too many requests
Status ErrNoLeader();             // etcdserver: no leader
Status ErrNotLeader();            // etcdserver: not leader
Status ErrTimeout();              // etcdserver: request timed out
Status ErrTimeoutLeaderFail();    // ..., possibly due to previous leader failure
Status ErrStopped();              // etcdserver: server stopped
Status ErrMemberNotFound();       // etcdserver: member not found
Status ErrBadLeaderTransferee();  // etcdserver: bad leader transferee
Status ErrNoSpace();              // etcdserver: mvcc: database space exceeded
Status ErrCorrupt();              // etcdserver: corrupt cluster

// Return the errors about membership changes.
Status ErrMemberExists();        // etcdserver: member ID already exist
Status ErrPeerUrlExists();       // etcdserver: Peer URLs already exists
Status ErrNotEnoughStarted();    // etcdserver: re-configuration failed due to not enough ...
Status ErrBadMemberUrls();       // etcdserver: given member URLs are invalid
Status ErrNotLearner();          // etcdserver: can only promote a learner member
Status ErrLearnerNotReady();     // ..., which is in sync with leader
Status ErrTooManyLearners();     // etcdserver: too many learner members in cluster
Status ErrUnhealthy();           // etcdserver: unhealthy cluster
Status ErrLearnerUnsupported();  // etcdserver: rpc not supported for learner

// Return the errors about users, roles and rights.
Status ErrPermissionDenied();      // etcdserver: permission denied
Status ErrInvalidAuthToken();      // etcdserver: invalid auth token
Status ErrAuthOldRevision();       // etcdserver: revision of auth store is old
Status ErrAuthFailed();            // etcdserver: authentication failed, invalid user ID or password
Status ErrAuthNotEnabled();        // etcdserver: authentication is not enabled
Status ErrInvalidAuthMgmt();       // etcdserver: invalid auth management
Status ErrRootUserNotExist();      // etcdserver: root user does not exist
Status ErrRootRoleNotExist();      // etcdserver: root user does not have root role
Status ErrUserEmpty();             // etcdserver: user name is empty
Status ErrUserExists();            // etcdserver: user name already exists
Status ErrUserNotFound();          // etcdserver: user name not found
Status ErrRoleEmpty();             // etcdserver: role name is empty
Status ErrRoleExists();            // etcdserver: role name already exists
Status ErrRoleNotFound();          // etcdserver: role name not found
Status ErrRoleNotGranted();        // etcdserver: role is not granted to the user
Status ErrPermissionNotGranted();  // etcdserver: permission is not granted to the role
Status ErrPermissionNotGiven();    // etcdserver: permission not given

// Returns the error for a request that began before its member knew that authentication is on. etcd
// has no such error.
Status ErrAskAgain();
// Returns the error of a member that has just started or joined, and can't check rights yet. etcd
// has no such error.
Status ErrCatchingUp();
// Returns whether `status` means that the caller may not do this, or must log in first.
bool IsRefusedByRights(const Status& status);

// Returns the error for a write that would delete more than these limits (delete_count.h). etcd has
// no such error.
Status ErrTooManyDeletes(uint64_t keys_max, uint64_t key_bytes_max);

// Returns the error for a write that some member could not apply, because that member runs an older
// version. etcd has no such error.
Status ErrMembersTooOld();

// Return the errors about sessions. etcd has no such errors.
Status ErrSessionSequenceStale();  // an older write than the session's last; its answer is gone
Status ErrSessionUnknown();        // sequence above 1 for a session that does not exist (expired)
Status ErrTooManySessions();
// Returns the error for a repeated write whose first answer was too large to keep. The write was
// applied once, and that answer reported `revision`.
Status ErrSessionAnswerTooLarge(int64_t revision);

// Returns the error for a repeated write that was applied once, at `revision`, before
// authentication was turned on.
Status ErrSessionAnswerWithheld(int64_t revision);

// Returns the error for a write whose answer held more than kWriteAnswerBytesMax (answer_room.h).
// The write was applied, and the answer would have reported `revision`. etcd has no such error.
Status ErrAnswerTooLarge(int64_t revision);
// Returns the error for a read whose answer would take more memory than `bytes_max`. etcd has no
// such error.
Status ErrReadTooLarge(size_t bytes_max);

// Returns an error with `status`'s text, which clients match on, and the code kOutcomeUnknown,
// which says that the write may still be applied.
Status OutcomeUnknown(const Status& status);

// Returns whether `status` says that the write was applied, although it is an error.
bool SaysApplied(const Status& status);

}  // namespace raftkv
