// Declares the messages that nodes send each other (paper, figure 2; thesis sections 3, 6.4 and
// 9.6).
#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "common/membership.h"
#include "common/types.h"
#include "raft/lineage.h"

namespace raftkv::raft {

// Asks for a vote (the paper's RequestVote). With `pre_vote` nothing is promised. The sender then
// only asks whether it could win, and the message's term is the one that it would campaign in
// (thesis 9.6).
struct VoteRequest {
  bool pre_vote = false;
  // Set when the leader asked for this election by TimeoutNow. Voters then skip the check that
  // protects a live leader from elections (thesis 4.2.3).
  bool leadership_transfer = false;
  LogPosition last;
  // Set in a pre-vote whose sender has not waited for the election timeout, because it has seen
  // the leader's process end. The core only passes it on.
  bool leader_is_gone = false;

  bool operator==(const VoteRequest&) const = default;
};

struct VoteResponse {
  bool pre_vote = false;
  bool granted = false;

  bool operator==(const VoteResponse&) const = default;
};

// Asks a follower to append entries (the paper's AppendEntries). The entries are contiguous and
// follow `previous`.
struct AppendRequest {
  LogPosition previous;
  Index commit;
  std::vector<Entry> entries;
  LogPosition counted;     // see Heartbeat
  uint64_t heard_run = 0;  // see Heartbeat
};

// Answers an AppendRequest. `match` is the last index known to be on the follower's disk and equal
// to the leader's log. A rejection carries in `hint` the highest position of the follower's log
// that may still agree, so that the leader skips a whole term in each round trip (paper, end of
// 5.3).
struct AppendResponse {
  bool rejected = false;
  Index match;
  Index rejected_previous;  // the rejected request's previous.index, to drop stale rejections
  LogPosition hint;
  uint64_t run = 0;  // Options::run of the follower
};

// Keeps a leader in office and confirms reads. `commit` is already capped at what the follower is
// known to hold. `counted` is the last position for which the leader has counted this follower in
// its term. A follower whose log ends before `counted` has lost entries (src/raft/acknowledged.h).
// `heard_run` is the latest start of the follower (Options::run) that the leader has heard of. The
// leader no longer counts what the follower acknowledged before that start.
struct Heartbeat {
  Index commit;
  uint64_t read_round = 0;  // echoed; a quorum of echoes confirms the reads of this round (6.4)
  LogPosition counted;
  uint64_t heard_run = 0;
  Index held_by_all = {};  // see Core::held_by_all
};

struct HeartbeatResponse {
  uint64_t read_round = 0;
  uint64_t run = 0;            // Options::run of the follower
  bool wants_lineage = false;  // the follower has ignored a message with an unknown term id
};

// Tells a caught-up follower to campaign at once (thesis 3.10).
struct TimeoutNow {};

// Asks the leader for a read index, on behalf of a follower's clients (thesis 6.4).
struct ReadIndexRequest {
  uint64_t token = 0;
};

struct ReadIndexResponse {
  uint64_t token = 0;
  Index index;  // none: the leader can't serve it (it has no commit in its term, or stepped down)
};

// Describes a snapshot, which holds the state machine after `last` and the configuration at that
// position. The data travels on a stream of its own. `id` names the data on this node once it is
// there (src/store/engine/engine.h) and means nothing to the core.
struct SnapshotMeta {
  LogPosition last;
  Membership membership;
  uint64_t id = 0;

  bool operator==(const SnapshotMeta&) const = default;
};

// Says that the leader's snapshot has arrived whole and is staged beside the state machine's data,
// so that it may replace the log up to `snapshot.last`. The receiving node makes this message
// itself, in the name and the term of the leader that sent the data; it never crosses the network.
struct InstallSnapshot {
  SnapshotMeta snapshot;
};

using MessageBody = std::variant<VoteRequest, VoteResponse, AppendRequest, AppendResponse,
                                 Heartbeat, HeartbeatResponse, TimeoutNow, ReadIndexRequest,
                                 ReadIndexResponse, InstallSnapshot>;

struct Message {
  NodeId from;
  NodeId to;
  Term term;
  MessageBody body;
  // The sender's term id and outline (lineage.h). Appends and heartbeats have the id, and also the
  // outline until the follower has seen it. Requests for votes have the outline.
  uint64_t term_id = 0;
  LogOutline outline = {};
};

// Returns one line for traces and test scenarios, e.g. "1->2 t3 Append prev=(4,2) commit=4 [5@3]".
std::string ToString(const Message& message);

}  // namespace raftkv::raft
