// Tracks whether a node still has the entries that it acknowledged.
//
// Raft relies on nodes keeping such entries. A leader commits an entry once a majority has
// acknowledged it, and a vote is safe because two majorities share a node that has the entry
// (paper, 5.4.3). A node whose disk lost entries after it acknowledged them breaks this rule, and
// can't tell by its log alone. Two things outside the log keep it from doing harm: a record that
// the node keeps (src/wal/fence.h), and the leader's messages, each of which says which of the
// node's entries the leader has counted.
//
// A node that lost entries still keeps its promise: it votes only for candidates that have at least
// what it acknowledged, as if it still had those entries, and never asks for votes. What it
// acknowledges from then on is true again. So it may be counted for commits, and catches up like
// any follower that is behind. docs/internals/durability.md has the argument.
#pragma once

#include "common/types.h"

namespace raftkv::raft {

// Holds inclusive bounds for the highest position that a node has ever acknowledged. Positions are
// ordered as logs are compared (paper, 5.4.1: the later term, then the longer log). The bounds are
// none if nothing is known.
struct AckBounds {
  LogPosition at_least;
  LogPosition at_most;
  // True if entries are known to be missing, up to a position between the two bounds. A log that
  // has grown to the lower bound may then still be incomplete; only one that has reached the upper
  // bound is complete for sure.
  bool missing = false;

  bool operator==(const AckBounds&) const = default;
};

// Returns whether a log that ends in `a` is behind one that ends in `b`.
inline bool IsBehind(LogPosition a, LogPosition b) {
  return a.term < b.term || (a.term == b.term && a.index < b.index);
}

// Returns whether a log that ends in `last` lacks acknowledged entries, given the bounds `known`.
inline bool IsShort(LogPosition last, const AckBounds& known) {
  return IsBehind(last, known.at_least) || (known.missing && IsBehind(last, known.at_most));
}

// The core owns this object and uses it on its thread. In all functions, `last` is the last
// position in the log.
class Acknowledged {
 public:
  Acknowledged(const AckBounds& known, LogPosition last);

  // Returns whether acknowledged entries are missing.
  bool lost() const { return owed_ != AckBounds{}; }
  // Returns the bounds of what this node acknowledged but no longer has, or none if no entries are
  // missing. The bounds must be stored outside the log as they are, because the log alone may no
  // longer show that entries are missing.
  const AckBounds& owed() const { return owed_; }
  // Returns the position that a candidate's log must reach to get this node's vote.
  LogPosition VoteFloor(LogPosition last) const;

  // Handles what the leader of `term`, the node's current term, says in each message: it has
  // counted this node's copies of the entries up to `counted` (none: of no entry). `is_final` means
  // that the leader has heard of this start of the node, so that it will no longer count anything
  // that the node acknowledged before.
  void OnLeaderSays(Term term, LogPosition counted, bool is_final, LogPosition last);
  // Reports that the log has grown, or was replaced.
  void OnLogChange(LogPosition last);

 private:
  AckBounds owed_;
};

}  // namespace raftkv::raft
