// Lists known bugs that can be switched on to check the tests. A test that can't find these bugs
// proves nothing (docs/internals/testing.md).
//
// In every normal build Mutated() is false at compile time, and the program contains none of this.
// Only a build with RAFTKV_MUTATIONS can switch a bug on, by raftkv-sim's --mutation or RAFTKV_MUTATION.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdlib>
#include <optional>
#include <string_view>

namespace raftkv {

enum class Mutation : uint8_t {
  kNone,
  kVoteBeforeSync,       // a vote leaves before it is on disk
  kForgetVote,           // a step down within a term forgets the vote
  kAckBeforeSync,        // an append is acknowledged before it is on disk
  kCountSelfBeforeSync,  // a leader counts its own copy before it is on disk
  kCommitOldTerm,        // an entry of an earlier term is committed by counting
  kCommitUnmatched,      // an empty append commits entries that it did not compare
  kTruncateDelayed,      // a late append removes the entries after it
  kStaleTail,            // overwritten entries stay on disk after the log's new end
  kStaleCompletion,      // a finished write vouches for entries that replaced its own
  kAppliedApart,         // the applied index is not in the batch with the data
  kSessionsLocal,        // sessions are not part of the replicated state
  kReadWithoutRound,     // a read is served without asking a quorum
  kReadBeforeCommit,     // a read is served before the leader committed in its term
  kReadBeforeApply,      // a read is served before the state machine got there
  kCutBeyondDurable,     // the log is cut beyond the durable applied index
  kInstallInTwo,         // a snapshot and the log's new start are written one after the other
  kConfigNotUndone,      // a configuration that was overwritten stays in force
  kLearnerCounts,        // a learner's copy counts for the quorum
  kNoDirectorySync,      // changes to a directory's entries are not made durable
  kSyncRetried,          // a sync that failed is tried again
  kTornTailKept,         // a torn WAL file is kept when the node starts
  kLostVotes,            // a node that lost what it acknowledged votes as if it had not
  kBootstrapAgain,       // a database without CURRENT is taken for none and made anew
  kWipedStarts,          // a member that lost its data directory starts as if it were new
  kProgressAhead,        // a watch's progress is that of the store, not of its stream
  kWatchSilent,          // watches miss what came with a snapshot
  kEventsAgain,          // a watch that reads past events starts where it once became live
  kCompactionSkipped,    // a watch that is behind goes on after a compaction as if nothing was lost
  kRevisionSplit,        // a read of past events may end within a revision
  kLeaseShort,           // a new leader does not give leases their TTL again
  kExpiryAnyTerm,        // a command that ends leases is proposed, and takes effect, in any term
  kLeaseNoGrace,         // a new leader forgets that the former one may still renew leases
  kForwardAnyTerm,       // a forwarded write is proposed in a later term than it was sent in
  kResendEarly,          // forwarded writes are sent again as soon as there is a new leader
  kStaleRefusal,         // the refusal of a forwarded write counts for its next attempt too
  kRightsAtArrival,      // rights are not checked again when a write is applied
  kReadErrorDropped,     // a scan takes a read error at the start of a table for the end
  kSickLeaderStays,      // a leader whose disk hangs or is slow does not hand over
  kSickWithoutComparing,  // a slow member counts as sick although the others are as slow
  kShipFromApplied,    // a new leader's backup goes on from its applied index, not the series' end
  kShipUncommitted,    // entries go to the backup before they are committed
  kFailedPutCounts,    // entries count as shipped although their file could not be written
  kHealSameId,         // a node that is healed comes back under its old id
  kHealAsVoter,        // a node that is healed comes back as a voter at once
  kRecoveryDropsTail,  // a forced new cluster drops the entries after the stored commit index
  kRevisionNotRaised,  // a forced new cluster goes on with the survivor's revision
  kClusterIdKept,      // a forced new cluster has the id of the old one
  kHistoryFromFlags,   // clusters with the same flags have the same history id
  kForeignSeriesExpires,  // the retention deletes every old series that has the cluster's id
  kHistoryUnchecked,      // members of different histories exchange entries
  kHealAcrossHistories,   // a damaged member heals from any cluster that lists its address
  kLeftOutAlwaysHeals,    // a member that a recovery left out heals although its cluster went on
  kHealWithoutTurns,      // a damaged member is replaced while another one is still healing
  kServeBeforeReplay,     // a member serves clients before it has replayed its log
  kTornManifestRefused,   // a MANIFEST whose last append ends in zeros is taken for damaged
  kRenewalWaitsForApply,  // a leader confirms its term for renewals only when all is applied
  kSleepBlamesDisk,       // a thread that waits for a busy one counts as waiting for the disk
  kCutIgnoresBackup,      // log entries are deleted before the backup has them
  kForkUnnoticed,         // a member follows a leader that lacks its committed entries
  kCloneOwnsSeries,       // whoever has a matching log continues a series
  kHalfBackupIgnored,     // a series without marks counts as no backup
  kSupersededServes,      // a directory is not compared with the histories that descend from it
  kRollbackUnnoticed,     // a directory is not compared with the backup of its own history
  kInnerCallLosesKeys,    // a service that calls another gets no keys that were encoded apart
  kLeaseEndsInPart,       // the end of a lease deletes only as many keys as one slice holds
  kDelayReorders,         // a write overtakes an earlier one of its connection that is delayed
  kBackupIgnoredAtStart,  // empty members found a cluster beside its backup
  kDoubtsIgnored,         // a member serves although it knows of writes that it lacks
  kCount,
};

inline constexpr std::array<std::string_view, static_cast<size_t>(Mutation::kCount)> kMutationNames{
    "none",
    "vote-before-sync",
    "forget-vote",
    "ack-before-sync",
    "count-self-before-sync",
    "commit-old-term",
    "commit-unmatched",
    "truncate-delayed",
    "stale-tail",
    "stale-completion",
    "applied-apart",
    "sessions-local",
    "read-without-round",
    "read-before-commit",
    "read-before-apply",
    "cut-beyond-durable",
    "install-in-two",
    "config-not-undone",
    "learner-counts",
    "no-directory-sync",
    "sync-retried",
    "torn-tail-kept",
    "lost-votes",
    "bootstrap-again",
    "wiped-starts",
    "progress-ahead",
    "watch-silent",
    "events-again",
    "compaction-skipped",
    "revision-split",
    "lease-short",
    "expiry-any-term",
    "lease-no-grace",
    "forward-any-term",
    "resend-early",
    "stale-refusal",
    "rights-at-arrival",
    "read-error-dropped",
    "sick-leader-stays",
    "sick-without-comparing",
    "ship-from-applied",
    "ship-uncommitted",
    "failed-put-counts",
    "heal-same-id",
    "heal-as-voter",
    "recovery-drops-tail",
    "revision-not-raised",
    "cluster-id-kept",
    "history-from-flags",
    "foreign-series-expires",
    "history-unchecked",
    "heal-across-histories",
    "left-out-always-heals",
    "heal-without-turns",
    "serve-before-replay",
    "torn-manifest-refused",
    "renewal-waits-for-apply",
    "sleep-blames-disk",
    "cut-ignores-backup",
    "fork-unnoticed",
    "clone-owns-series",
    "half-backup-ignored",
    "superseded-serves",
    "rollback-unnoticed",
    "inner-call-loses-keys",
    "lease-ends-in-part",
    "delay-reorders",
    "backup-ignored-at-start",
    "doubts-ignored"};

#ifdef RAFTKV_MUTATIONS
inline Mutation active_mutation = [] {
  const char* const name = std::getenv("RAFTKV_MUTATION");
  const auto* const found = std::ranges::find(kMutationNames, name != nullptr ? name : "none");
  return static_cast<Mutation>(found - kMutationNames.begin());
}();
inline bool Mutated(Mutation mutation) { return active_mutation == mutation; }
#else
constexpr bool Mutated(Mutation) { return false; }
#endif

}  // namespace raftkv
