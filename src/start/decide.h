// Decides what a starting node does next. It is a pure function of the facts; starter.h gathers
// them and carries out the decision.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "start/facts.h"

namespace raftkv::start {

enum class Action : uint8_t {
  // These five ask for more facts.
  kAskPeers,
  kAskOwnAddress,  // at the peer URLs that the directory has for this member
  kListBackups,
  kFindBackup,     // to restore
  kCompareBackup,  // with the log

  kOpen,
  kBootstrap,        // found a cluster, with a new history
  kJoin,             // as the member that a cluster has added; old data is set aside first
  kHeal,             // ask a cluster's leader to add such a member
  kForce,            // make a cluster of this member alone, with a new history
  kDeclineRecovery,  // answer `raftkvctl recover` with a refusal, and decide again
  kNoteLeftOut,      // another site has taken over without this member
  kAssumeMembers,    // that a backup or an operator names, in place of those in the flags
  kConvert,          // etcd's files
  kSetAside,         // the data, because the backup is newer
  kOffer,            // tell the other empty members what this one would begin with
  kPrepareRestore,   // make a database from the backup
  kRestore,          // take it into use, with a new history
  kWait,
  kRefuse,
};
std::string_view ActionName(Action action);

struct Decision {
  Action action = Action::kRefuse;
  std::string why;        // for kWait and kRefuse, it also says what the operator can do
  Code code = Code::kOk;  // for kRefuse and kDeclineRecovery
  size_t peer = 0;        // for kJoin and kHeal: the peer that speaks for the cluster
  std::optional<wal::RestoreOffer> offer = {};  // for kOffer; none: to begin empty
  Wait wait = Wait::kForMembers;                // for kWait
  std::vector<ClusterMember> members = {};      // for kAssumeMembers; without ids
};

inline Decision WaitBecause(Wait reason, std::string why) {
  return {.action = Action::kWait, .why = std::move(why), .wait = reason};
}

// How long a node waits for a majority, unless it has --initial-cluster-state auto.
inline constexpr int64_t kMajorityPatienceMs = 30'000;
// The longest pause between two quick looks at a backup that is to be restored.
inline constexpr int64_t kBackupWatchMaxMs = 5000;

Decision Decide(const Facts& facts);

}  // namespace raftkv::start
