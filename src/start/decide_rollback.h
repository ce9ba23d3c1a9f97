// Decides what a running member does if the backup has committed entries that its log lacks.
//
// That alone proves nothing, because any minority may lag. But a quorum has every committed entry, and so
// has every leader, unless members have come back from old copies of their data.
#pragma once

#include <span>
#include <string>
#include "start/facts.h"

namespace raftkv::start {

// Holds what a running member knows when it compares its log with the backup.
struct Comparison {
  backup::OwnLog log;
  std::vector<backup::Series> series;  // read before the log
  StartRecord record = {};
  int64_t ran_ms = 0;  // since the start
  bool leads = false;
  bool is_checked = false;  // by this member or its leader, earlier in this run
  bool has_passed = false;  // an earlier comparison in this run, if only for the time being
  bool is_raised = false;   // this leader has just begun a new history
};

struct ComparisonResult {
  enum class Action : uint8_t {
    kPass,
    kPassForNow,    // the backup is missing, and may turn up
    kFollow,        // a working cluster will send what this member lacks
    kReportFork,    // to the leader, which then begins a new history
    kHold,          // go on with DecideRollback
    kBeginHistory,  // serve nothing until a leader has raised the revision
  };
  Action action = Action::kPass;
  backup::NewerBackup newer = {};  // unless it passes
  Rollback state = Rollback::kNone;
};

ComparisonResult CompareWithBackup(const Comparison& facts);

// Stores an operator's KEEP_DATA or RESTORE. KEEP_DATA is tied to `history`, because a crash or a copy of
// the directory may leave it in the record after it was carried out.
void NoteChoice(RecoverRequest choice, HistoryId history, StartRecord* record);
// Returns whether the record holds a KEEP_DATA that was meant for another history.
bool HasOutdatedChoice(const StartRecord& record, HistoryId history);

// Adds the members that have joined since the copy was made, because they may have all the data.
Membership WithLaterMembers(Membership members, const backup::Label& newer);

struct RollbackDecision {
  enum class Action : uint8_t {
    kLag,     // another member may have the entries, so this one leaves the election to it
    kWait,    // for a member or an operator, and serve nothing
    kAccept,  // these two adopt the choice that an operator has made at another member
    kReject,
    kRestore,  // set the data aside, as all others do
  };
  Action action = Action::kLag;
  std::string why = {};    // for kWait; it says what the operator can do
  bool is_chosen = false;  // for kRestore: by an operator
};

// `peers` are the responses at the other members' URLs. `restores_unasked` is --restore-if-empty.
RollbackDecision DecideRollback(const Standing& own, const Membership& members,
                                const backup::NewerBackup& newer, std::span<const Peer> peers,
                                bool restores_unasked);

}  // namespace raftkv::start
