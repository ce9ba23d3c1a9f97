// Holds all that a node knows when it decides how to start: its flags, its directory, the other
// nodes' answers and its backup.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "backup/lost_cluster.h"
#include "backup/ownership.h"
#include "common/ids/cluster_history.h"
#include "common/membership.h"
#include "common/status.h"
#include "common/types.h"
#include "datadir/old_members.h"
#include "datadir/start_record.h"
#include "start/wait.h"
#include "wal/first_start.h"

namespace raftkv::start {

using raftkvpb::RecoverRequest;
using raftkvpb::RecoverResponse;
using raftkvpb::StartRecord;

// Peer URLs, in the form of Url::ToString.
using Urls = std::vector<std::string>;

struct ClusterMember {
  NodeId id;
  std::string name;  // empty until it has started
  Urls peer_urls;
  bool learner = false;
  bool removed = false;  // listed only so that it can learn of its removal

  bool operator==(const ClusterMember&) const = default;
};

enum class InitialState : uint8_t { kNew, kExisting, kAuto };

struct RestoreFlags {
  bool if_empty = false;
  std::string history = {};
  PastPoint to = {};
  int64_t backup_lag_ms = 0;
};

struct Flags {
  std::string name;
  std::string data_dir;
  Urls peer_urls;
  // The next three count only for founding a cluster, and as places to ask.
  ClusterId cluster;
  NodeId id;
  std::vector<ClusterMember> members;  // includes this node
  InitialState state = InitialState::kNew;
  bool heals = false;
  bool forces_new_cluster = false;
  RestoreFlags restore = {};
  std::string backup_place = {};  // as it is shown to people; empty if there is none

  bool has_backup() const { return !backup_place.empty(); }
};

// Says how a node's data compares with its backup. Nodes send these numbers, so never change them.
enum class Rollback : uint8_t {
  kNone = 0,      // the backup is not known to be newer
  kBehind = 1,    // it is newer, and has all writes of this node
  kConflict = 2,  // each has writes that the other lacks
  kAccepted = 3,  // an operator has chosen the node's data
  kRejected = 4,  // an operator has chosen the backup
  kSetAside = 5,  // the node has set its data aside, to restore the backup
  kEmpty = 6,     // it has no data for another reason
};

// Describes a node that has data.
struct Standing {
  std::string name;
  NodeId member;
  Urls peer_urls;
  ClusterHistory history;
  bool knows_histories = true;  // false if only its cluster id is known
  NodeId leader;
  LogPosition last;
  int64_t revision = 0;
  // The log has no write of a client after this entry.
  LogPosition last_write;
  // The last time at which the member is known to have been part of a working cluster, by its own
  // clock, since 1970. It is a lower bound, unless the database is broken (MayHaveWorkedUntil).
  int64_t worked_ms = 0;
  bool is_damaged = false;
  raft::LogOutline outline = {};  // empty if the database is broken
  bool is_contradicted = false;   // as in raft::Core
  Rollback rollback = Rollback::kNone;
  bool has_acknowledged =
      false;  // an operator knows of the rollback or restore that began the history
  Membership membership = {};  // empty from 0.5.0
  Wait wait = Wait::kNone;
  std::string why = {};        // it waits
  bool goes_on_alone = false;  // it is about to, and can't respond meanwhile
  // The times are since 1970, and 0 if they are not known.
  uint64_t run = 0;             // changes with each start of the process
  int64_t applied_ms = 0;       // the time of the last command that it has applied
  int64_t heard_leader_ms = 0;  // when it last knew a leader
  bool tells_level = true;      // false for 0.5.0

  // A split is the first reason that a member gives, because the other side depends on hearing of it.
  bool is_held_by_backup() const {
    return wait == Wait::kOldData ||
           (wait == Wait::kSplit && rollback != Rollback::kNone && rollback != Rollback::kAccepted);
  }
};

// Nodes send these numbers, so add new ones at the end.
enum class Contents : uint8_t {
  kUnusable,  // no start can do anything with the directory
  kEmpty,     // it has never held a member
  kEtcd,      // etcd's files, which are not converted yet
  kLost,      // it has held a member, but the database is gone
  kBroken,    // the database can't be opened
  kDamaged,   // the database opens, but some of its data can't be read
  kSound,
};

// Describes a node whose start has not ended.
struct Waiting {
  std::string name;
  Urls peer_urls;
  Wait wait = Wait::kAtWork;
  std::string why = {};
  Contents contents = Contents::kEmpty;
  std::optional<Standing> data = {};  // as far as its files still tell
};

// Holds what was learned at one peer URL.
struct Peer {
  std::string url;
  std::optional<Standing> standing;
  int64_t clock_ahead_ms = 0;  // of this node's clock
  // Only if a majority has just confirmed them. Then `standing` is set too.
  std::vector<ClusterMember> members;
  std::optional<wal::FirstStartAnswer> first_start;
  // Why an answer is missing. kFailedPrecondition means that the node has refused the call.
  Status failure;
  Rollback without_data = Rollback::kNone;  // what a node says in place of a standing
  std::optional<Waiting> waiting = {};
  // These two are from its Desk.
  std::optional<RecoverRequest> request = {};
  std::optional<RecoverResponse> response = {};

  bool has_majority() const { return !members.empty(); }
};

enum class Removal : uint8_t {
  kNone,
  kRemoved,  // by an operator, or to be healed
  kLeftOut,  // by a recovery
};

// Describes a restored database that is not in use yet.
struct PreparedRestore {
  uint64_t inputs = 0;  // see InputsOfRestore
  backup::RestoredMoment moment;
};

struct DirectoryFacts {
  Contents contents = Contents::kEmpty;
  Status fault;  // what is wrong with it
  Removal removal = Removal::kNone;
  // The next three are filled in as far as the files still tell.
  Standing standing;
  Membership membership;
  Urls known_urls;                  // of nodes that are or were other members
  datadir::OldMembers old_members;  // set only until this version has been a member
  // The running member has seen a reason to leave its history, which the start must check.
  bool may_be_given_up = false;
  StartRecord record;
  // For kEmpty: its random id, and whether all founders have already agreed to start with it.
  uint64_t id = 0;
  bool is_founder = false;
  std::optional<PreparedRestore> prepared;

  bool opens() const { return contents == Contents::kSound || contents == Contents::kDamaged; }
  bool is_catching_up() const { return record.has_replacement(); }
  bool HasChosen(RecoverRequest::Kind kind) const { return record.about_backup().kind() == kind; }
  // Returns whether the member can't run on this data, so that an operator may choose the backup instead.
  bool is_unusable() const { return contents != Contents::kSound || removal == Removal::kLeftOut; }
  bool has_data() const { return opens() || contents == Contents::kBroken; }
};

struct RestoreFacts {
  std::optional<StatusOr<backup::LostBackup>> backup;  // missing until a decision asks for it
  // These three are as of that look at the backup.
  int64_t age_ms = 0;
  int64_t unchanged_ms = 0;  // for how long this process has seen it as it is
  bool has_changed = false;
  std::optional<wal::RestoreOffer> offer;  // which the others could see before they were asked
  Status failure;                          // of a recent try to prepare the database
};

struct Facts {
  Flags flags;
  DirectoryFacts directory;
  // These two take time to get, so they are missing until a decision asks for them.
  std::optional<std::vector<Peer>> peers;
  std::optional<StatusOr<std::vector<backup::Series>>> backups;  // the outlines of all series there
  // An operator's RESTORE or BEGIN_EMPTY, for a node without usable data. It lasts for this run only, so
  // that it can't answer the question of a later day.
  std::optional<RecoverRequest> choice;
  // How the last request to be healed has failed. Only kUnavailable may pass.
  Status heal_failure;
  int64_t waited_ms = 0;  // since the directory was inspected
  RestoreFacts restore;
  // For a recovery. It is missing until a decision asks for it.
  std::optional<StatusOr<std::optional<backup::NewerBackup>>> newer_backup;

  bool HasChosen(RecoverRequest::Kind kind) const { return choice && choice->kind() == kind; }
  // Returns the flags, or the operator's choice in their place.
  RestoreFlags restore_flags() const;
};

}  // namespace raftkv::start
