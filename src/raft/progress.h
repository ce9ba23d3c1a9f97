// Tracks what a leader knows about one follower, and how much it may send there.
#pragma once

#include <cstdint>
#include <deque>
#include <string_view>

#include "common/types.h"

namespace raftkv::raft {

// Limits how much may be sent to one follower and not yet acknowledged.
struct InflightLimits {
  uint32_t messages_max = 0;
  uint64_t bytes_max = 0;
};

// Says whether a follower is reachable. kAwaited means that it has not been heard from in this
// term, but an election timeout has not passed yet. It is not called silent then, as it may never
// have been asked.
enum class Contact : uint8_t { kAwaited, kHeard, kSilent };

// Tracks the replication to one follower, which is in one of three states:
//
//   kProbe      The start. One append is sent at a time, until one is accepted and shows where the
//               logs agree.
//   kReplicate  Appends are pipelined: `next` runs ahead of what was acknowledged. A rejection
//               (something was lost) leads back to kProbe.
//   kSnapshot   The entries that the follower needs have been cut off. Only heartbeats are sent.
//
// Owned by the core, on its thread; lives as long as the leader's term.
class Progress {
 public:
  enum class State : uint8_t { kProbe, kReplicate, kSnapshot };

  // Starts in kProbe, with `next` as the next entry to send. In all functions, `now` is the number
  // of ticks since the term's leader was elected.
  explicit Progress(Index next, uint64_t now = 0)
      : next_(next), contact_at_(now), round_last_(next - 1), round_began_at_(now) {}

  State state() const { return state_; }
  std::string_view state_name() const;
  // Returns the last index known to be on the follower's disk and equal to the leader's log.
  Index match() const { return match_; }
  // Returns the index of the next entry to send.
  Index next() const { return next_; }

  // Returns whether an append with entries may be sent now. While probing, the result also applies
  // to an empty append.
  bool CanSend(const InflightLimits& limits) const;
  // Returns whether an empty append is due, to find out whether earlier ones arrived.
  bool owes_append() const { return owes_append_ && state_ == State::kReplicate; }
  // Returns whether the follower has yet to be told that entries it was sent, up to `commit`, are
  // committed.
  bool OwesCommit(Index commit) const;
  // Records that an append was sent with entries up to `last` (next - 1 if it has none), of
  // `bytes`, and with the commit index `commit`.
  void OnSent(Index last, uint64_t bytes, Index commit);

  // Records an answer from the start `run` (Options::run) of the follower. Returns false if the
  // follower has been restarted since; the caller must then ignore the answer. After a restart,
  // entries that the follower stored before are no longer assumed to be there; `counted` remembers
  // them.
  bool OnHeard(uint64_t run);
  // Records that a message arrived from the follower, after OnHeard returned true for it.
  void OnContact(uint64_t now);
  // Returns whether the follower is reachable: kSilent if nothing was heard from it for `timeout`
  // ticks.
  Contact contact(uint64_t now, uint64_t timeout) const;
  // Records that the follower stored everything up to `match`, an entry of `term`. Returns true if
  // that was not known yet, or if it ended probing.
  bool OnAccepted(Index match, Term term);
  // Records that the follower does not have the entry `previous`; `retry` is the best guess for the
  // next one to send. Returns false, and changes nothing, if the answer is older than what is
  // known.
  bool OnRejected(Index previous, Index retry);
  // Records that the entries the follower needs have been cut off.
  void OnCutOff();
  // Records that a snapshot up to `last` was delivered, so that the entries after it may be tried.
  // If `last` is none, it was not delivered, and may be asked for again once the follower answers a
  // heartbeat. Returns true if there is something to send.
  bool OnSnapshotSent(Index last);

  // Records that a regular heartbeat was sent. Its answer may set off one append (see
  // OnHeartbeatResponse). Heartbeats for reads are not recorded, or every read would cost an
  // append.
  void OnHeartbeatTick() { check_for_loss_ = true; }
  // Records that the follower answered a heartbeat. If it has not stored everything up to `last`,
  // earlier appends (or their answers) may have been lost. Then a probe may be sent again, or an
  // append becomes due, whose rejection would show the loss. Returns true in both cases.
  bool OnHeartbeatResponse(Index last);

  // Measures how long the follower takes to catch up, in rounds (thesis 4.2.1). Each round brings
  // the entries that the leader's log, up to `last`, held when the previous round ended. A round
  // takes about as long as commits would wait for the follower if it voted, whatever the load and
  // the link. Call this with each tick, and after an acceptance.
  void MeasureRound(Index last, uint64_t now, uint64_t timeout);
  // Returns whether the last round took less than `timeout`, and the current one has not taken
  // longer so far.
  bool KeepsUp(uint64_t now, uint64_t timeout) const;

  // Returns the highest position that the follower has stored in this term, before or after a
  // restart.
  LogPosition counted() const { return counted_; }
  // Returns the latest start of the follower (Options::run) that the leader has heard of, or 0.
  uint64_t run() const { return run_; }

  // Whether the follower was heard from since the last quorum check (thesis 6.2), which resets
  // this. To ask whether the follower is reachable, use contact().
  bool recently_active = false;
  // The highest read round that the follower has confirmed.
  uint64_t read_round = 0;
  // Whether the follower has compared the leader's lineage with its own.
  bool has_lineage = false;
  // The bytes of committed entries that it was sent since Core::AllowCatchUp.
  uint64_t catch_up_bytes = 0;

  size_t inflight_messages() const { return inflight_.size(); }
  uint64_t inflight_bytes() const { return inflight_bytes_; }

  void CheckInvariants(Index last) const;

 private:
  struct Inflight {
    Index last;
    uint64_t bytes = 0;
  };

  void BecomeProbe(Index next);

  State state_ = State::kProbe;
  Index match_;
  Index next_;
  LogPosition counted_;
  uint64_t run_ = 0;  // the follower's latest known start
  bool heard_ = false;
  uint64_t contact_at_;  // when the follower was last heard from, or else when it was added
  Index round_last_;     // the round is over when this is stored
  uint64_t round_began_at_;
  bool last_round_was_short_ = false;
  bool probe_sent_ = false;
  bool snapshot_failed_ = false;  // while kSnapshot
  bool check_for_loss_ = false;
  bool owes_append_ = false;
  Index commit_told_;  // the commit index that appends have told the follower
  std::deque<Inflight> inflight_;
  uint64_t inflight_bytes_ = 0;
};

}  // namespace raftkv::raft
