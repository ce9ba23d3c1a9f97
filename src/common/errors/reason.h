// Lists the reasons that a Status can carry. Code that must tell two errors of one Code apart asks
// for the reason, never for the message, which is for people and may be reworded.
#pragma once

#include <cstdint>

#include "common/status.h"

namespace raftkv {

// The numbers are neither stored nor sent.
enum class Reason : uint8_t {
  kNone = 0,

  // The errors of the same names in common/etcd_errors.h.
  kCompacted,
  kFutureRevision,
  kLeaseNotFound,
  kLeaseExists,
  kRequestTooLarge,
  kNoLeader,
  kNotLeader,
  kStopped,
  kLearnerNotReady,
  kUnhealthy,
  kLearnerUnsupported,
  kPermissionDenied,
  kInvalidAuthToken,
  kAuthOldRevision,
  kAuthFailed,
  kAuthNotEnabled,
  kInvalidAuthMgmt,
  kRootUserNotExist,
  kRootRoleNotExist,
  kUserEmpty,
  kUserExists,
  kUserNotFound,
  kRoleExists,
  kRoleNotFound,
  kRoleNotGranted,
  kPermissionNotGranted,
  kSessionSequenceStale,
  kTooManySessions,
  kSessionUnknown,
  kTooManyDeletes,
  kNoSpace,

  // About other requests.
  kApplied,          // the write was applied, but its answer can't be given
  kMessageTooLarge,  // gRPC has refused a message for its size
  kMemberStuck,      // the member has refused the call, and another one can serve it
  kNoMemory,         // the memory limit has no room for more long keys, leases or users
  kQuotaExceeded,    // a quota on a prefix has no room for the write
  kRightsLimit,      // a change of users or roles breaks a rule that etcd does not have
  kUnfinishedCopy,   // the cluster holds a copy that can't be continued
  kBadBackupFile,    // a file of a continuous backup can't be used, and the message names it
  kOtherKey,         // such a file fits none of the keys, or is in the clear though a key is set
  kArchivedFile,     // such a file must first be fetched from the store's archive
  kWaits,            // the node's data may be old, missing or split
  kTooOld,           // another node runs a version that can't share a cluster with this one

  // About this node's membership.
  kRemoved,  // an operator has removed the member, or the leader has replaced it
  kLeftOut,  // the cluster was recovered from a lost majority without it
};

}  // namespace raftkv
