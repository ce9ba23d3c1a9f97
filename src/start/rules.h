// Holds the rules about other histories that a start and a running member share. All are pure.
//
// They apply one principle: a node gives up its data only if its own history keeps that data
// elsewhere, or if an operator has given it up.
#pragma once

#include <optional>
#include <span>
#include <string>

#include "start/facts.h"

namespace raftkv::start {

// The calendar that dates a write may be this far behind the clocks. In doubt, the write is kept.
inline constexpr int64_t kCalendarErrorMs = 100;

// Returns the member with exactly these URLs, or null. `removed` chooses former or present ones.
const ClusterMember* FindMember(const Peer& cluster, const Urls& urls, bool removed = false);

// Returns the peer URLs of the members other than `self`. `flags` fill in for a configuration of an
// older version, which has none.
Urls UrlsOfOthers(const Membership& members, NodeId self, const Flags& flags);
// Appends the URLs that are neither in `urls` nor in `own`.
void AddUrls(const Urls& more, const Urls& own, Urls* urls);
bool ShareUrl(const Urls& a, const Urls& b);
// Returns the present member with this peer URL, or none.
NodeId ListedAt(const Membership& members, const std::string& url);

bool HoldsOtherHistory(const Standing& own, const Standing& other);
bool IsSameMember(const Standing& own, const Standing& other);
// A member that has just joined is not damaged, but has no data yet.
bool HasIntactData(const Standing& member);

// Decides whether a member takes entries, votes and snapshots from `caller`.
enum class Admission : uint8_t { kAdmitted, kOtherHistory, kLeftOut };
Admission AdmitCaller(const Standing& own, const Standing& caller);

// Returns the recovery by which `other` has left this member's history.
std::optional<HistoryBranch> FindRecoveryWithout(const Standing& own, const Standing& other);

// If both nodes were recovered separately from one history, returns the recovery that `other` made.
std::optional<HistoryBranch> FindRecoveryBeside(const Standing& own, const Standing& other);

// Returns whether this member's cluster has writes that `recovery` lacks, and was still working when
// it was made. An operator who recovers gives up the writes of lost members, but not those.
bool WentOnAfter(const HistoryBranch& recovery, const Peer& recovered, const Standing& own,
                 std::span<const Peer> peers);

// Returns up to which entry the client writes in the log of `given_up` are certain to be in the data of
// `kept` too.
Index SharedTo(const Standing& given_up, const Standing& kept);
// Describes a series as if it were a member that has all its entries.
Standing StandingOf(const backup::Series& series);

// `raftkvctl member heal` gives up the history that the node is seen to hold. The new member's id
// says so, because the id is replicated with the change, and is used only once.
NodeId IdThatGivesUp(const ClusterHistory& history, uint64_t random);
// Returns the id under which a member rejoins after a recovery has left it out. It also names the old
// history. Unlike an operator's id, it does not allow the member to give up writes made after the recovery.
NodeId IdOfLeftOut(const ClusterHistory& history, uint64_t random);
// Returns whether `cluster` waits for this node under an operator's id.
bool IsGivenUpBy(const Peer& cluster, const Standing& own);

// Returns whether this member has never served, and `cluster` works with another backup of the same
// source. That is a slip in one restore, and no reason to wait.
bool WasRestoredOtherwise(const Peer& cluster, const Standing& own);

// Checks whether this member should go on without the others. Returns kFailedPrecondition if they
// have a majority, and kOutOfRange if one of them has more.
Status CheckMayGoOnAlone(const Standing& own, std::span<const Peer> peers,
                         const RecoverRequest& request);

// Names both sides of a conflict, for the log.
std::string DescribeConflict(const Standing& own, const Standing& other);

// Returns why this learner is no member: the cluster has removed it, or has never committed its
// addition. `is_in_own_state` says that its applied state lists it, which proves such a commit.
// The cluster's list shows a change before it is committed, so this is no proof against a voter. But a
// voter calls the others, and is told then.
std::optional<std::string> FindRemoval(const Peer& cluster, const Standing& own,
                                       bool is_in_own_state);

}  // namespace raftkv::start
