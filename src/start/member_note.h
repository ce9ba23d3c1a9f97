// Keeps what a start must know about a member even if its database can't be opened, and when the
// member was last part of a working cluster.
#pragma once

#include <optional>
#include <string>

#include "datadir/recovery.h"
#include "start/facts.h"

namespace raftkv::start {

// A running member renews `worked_ms` this often while another member lags.
inline constexpr int64_t kWorkNoteIntervalMs = 5000;

struct MemberNote {
  ClusterHistory history;
  NodeId member;
  int64_t worked_ms = 0;  // as in Standing
  // When the last run began, and where the log ended then. Later entries arrived after that time,
  // even if the cluster's clock had stood still.
  int64_t run_began_ms = 0;
  LogPosition run_began_at;
  bool may_be_given_up = false;  // as in DirectoryFacts
  // How far this machine's clock is ahead of most members' clocks, by which the calendar goes.
  std::optional<int64_t> clock_ahead_ms;
  // How far it is ahead of the stamps of new entries. This is set only together with the above.
  std::optional<int64_t> ahead_of_stamps_ms;
};

// Returns nothing if the bytes are damaged.
std::optional<MemberNote> DecodeMemberNote(const std::string& bytes);
std::string EncodeMemberNote(const MemberNote& note);

// Returns until when a member may have taken writes, if its log can't be read.
int64_t MayHaveWorkedUntil(const MemberNote& note);

// Raises `last_write` and `worked_ms` to what `note` and the log up to `last` show.
void FindLastWrite(const datadir::Recovered& recovered, Index first, LogPosition last,
                   const MemberNote& note, Standing* standing);

// Counts the writes of clients in the log after `shared_to`.
StatusOr<raftkvpb::LostWrites> CountWritesAfter(const datadir::Recovered& recovered,
                                                Index shared_to);

}  // namespace raftkv::start
