// Names the files that mark a data directory. They are outside the database, so that they remain if
// the database is deleted.
#pragma once

namespace raftkv::datadir {

// Marks the directory of every node. It contains the node's name.
inline constexpr char kMemberMarker[] = "member";
// Marks the directory of a member that was removed from its cluster. It contains the reason.
inline constexpr char kRemovedMarker[] = "removed";
// That file contains these words if a recovery has left the member out. Members also send them.
inline constexpr char kLeftOutNote[] = "the cluster was recovered from a lost majority without it";
// Contains peer URLs of other members, one on each line.
inline constexpr char kGivenIdMarker[] = "given-id";
// Says that the running member has found its data damaged. It contains how.
inline constexpr char kDamagedMarker[] = "damaged";
// Says that the last run had --heal and went well, so that the next need not read all data first.
inline constexpr char kSoundMarker[] = "sound";
// Lists the series of the continuous backup that this member has seen (server/backup/seen_series.h).
inline constexpr char kBackedUpMarker[] = "backed-up";
// Says that --force-new-cluster was carried out, and has been given at every start since.
inline constexpr char kForcedMarker[] = "forced";
// `raftkvctl recover` asks a node through the first of these files, and gets its answer in the
// second. Whoever may write here needs no login. The words are in recover_request.h.
inline constexpr char kRecoverRequestFile[] = "recover-request";
inline constexpr char kRecoverAnswerFile[] = "recover-answer";
// `raftkvctl site take-over` asks a running node through this file, and gets its answer as above. It is
// a file of its own, because an older version would take any other request for a recovery.
inline constexpr char kTakeoverRequestFile[] = "take-over-request";
// Says what to do if the backup is newer than the directory (rollback_choice.h).
inline constexpr char kRollbackMarker[] = "rollback";
// Says that a leader lacks entries that this member has committed.
inline constexpr char kContradictedMarker[] = "contradicted";
// Says that --restore-if-empty has made the database. It contains the history's id and the time.
inline constexpr char kRestoredMarker[] = "restored";
// Contains the id of a history whose rollback or restore an operator has acknowledged.
inline constexpr char kAcknowledgedMarker[] = "acknowledged";

// The folders with the data that a healed member has given up are called so, followed by the time.
inline constexpr char kSetAsidePrefix[] = "set-aside.";
// Holds the database that --restore-if-empty makes, until all members agree on it.
inline constexpr char kRestoringFolder[] = "db.restoring";
// Holds the certificates of --auto-tls and --peer-auto-tls.
inline constexpr char kSelfSignedFolder[] = "fixtures";

}  // namespace raftkv::datadir
