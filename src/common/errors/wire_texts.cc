#include "common/errors/wire_texts.h"

#include <algorithm>
#include <iterator>

namespace raftkv {
namespace {

struct WireText {
  Reason reason;
  std::string_view text;
};

// Released versions and etcd's clients send and expect these texts, so none may be reworded.
constexpr WireText kWireTexts[] = {
    {Reason::kCompacted, "etcdserver: mvcc: required revision has been compacted"},
    {Reason::kFutureRevision, "etcdserver: mvcc: required revision is a future revision"},
    {Reason::kLeaseNotFound, "etcdserver: requested lease not found"},
    {Reason::kLeaseExists, "etcdserver: lease already exists"},
    {Reason::kRequestTooLarge, "etcdserver: request is too large"},
    {Reason::kNoLeader, "etcdserver: no leader"},
    {Reason::kNotLeader, "etcdserver: not leader"},
    {Reason::kStopped, "etcdserver: server stopped"},
    {Reason::kLearnerNotReady,
     "etcdserver: can only promote a learner member which is in sync with leader"},
    {Reason::kUnhealthy, "etcdserver: unhealthy cluster"},
    {Reason::kLearnerUnsupported, "etcdserver: rpc not supported for learner"},
    {Reason::kPermissionDenied, "etcdserver: permission denied"},
    {Reason::kInvalidAuthToken, "etcdserver: invalid auth token"},
    {Reason::kAuthOldRevision, "etcdserver: revision of auth store is old"},
    {Reason::kAuthFailed, "etcdserver: authentication failed, invalid user ID or password"},
    {Reason::kAuthNotEnabled, "etcdserver: authentication is not enabled"},
    {Reason::kInvalidAuthMgmt, "etcdserver: invalid auth management"},
    {Reason::kRootUserNotExist, "etcdserver: root user does not exist"},
    {Reason::kRootRoleNotExist, "etcdserver: root user does not have root role"},
    {Reason::kUserEmpty, "etcdserver: user name is empty"},
    {Reason::kUserExists, "etcdserver: user name already exists"},
    {Reason::kUserNotFound, "etcdserver: user name not found"},
    {Reason::kRoleExists, "etcdserver: role name already exists"},
    {Reason::kRoleNotFound, "etcdserver: role name not found"},
    {Reason::kRoleNotGranted, "etcdserver: role is not granted to the user"},
    {Reason::kPermissionNotGranted, "etcdserver: permission is not granted to the role"},
    {Reason::kSessionSequenceStale,
     "raftkv: the session has already gone past this sequence number"},
    {Reason::kTooManySessions, "raftkv: too many sessions"},
    {Reason::kSessionUnknown, "raftkv: the session does not exist"},
    {Reason::kTooManyDeletes, "raftkv: this would delete more than"},
    {Reason::kApplied, "raftkv: the write was applied once"},
    {Reason::kMemberStuck, "raftkv: this member is stuck"},
    {Reason::kWaits, "raftkv: no data is served, because "},
    {Reason::kMemberStuck, "there is no connection available"},  // in response to a write
    {Reason::kWaits, "raftkv: no data is served, because "},
    {Reason::kQuotaExceeded, "raftkv: quota exceeded"},
    {Reason::kNoSpace, "etcdserver: mvcc: database space exceeded"},
    {Reason::kNoMemory, "raftkv: this member's memory limit has no room for more"},
    {Reason::kMessageTooLarge, "larger than max"},
    {Reason::kUnfinishedCopy, "raftkv: the cluster holds an unfinished copy"},
    {Reason::kUnfinishedCopy, "raftkv: another client has written to the unfinished copy"},
    {Reason::kRemoved, "this member was removed from the cluster"},
    {Reason::kLeftOut, "the cluster was recovered from a lost majority without it"},
};

}  // namespace

Reason ReasonOfText(std::string_view message) {
  Reason reason = Reason::kNone;
  size_t first = std::string_view::npos;
  for (const WireText& row : kWireTexts) {
    const size_t at = message.find(row.text);
    if (at >= first) continue;
    first = at;
    reason = row.reason;
  }
  // The text for a member that was left out begins like that for a removed one.
  const bool is_left_out = reason == Reason::kRemoved &&
                           message.find(TextOfReason(Reason::kLeftOut)) != std::string_view::npos;
  return is_left_out ? Reason::kLeftOut : reason;
}

std::string_view TextOfReason(Reason reason) {
  const auto* const row = std::ranges::find(kWireTexts, reason, &WireText::reason);
  return row == std::end(kWireTexts) ? std::string_view() : row->text;
}

}  // namespace raftkv
