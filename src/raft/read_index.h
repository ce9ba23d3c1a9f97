// Tracks linearizable reads on the leader and on followers. Such reads do not write to the log
// (thesis 6.4).
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "common/types.h"

namespace raftkv::raft {

// Names one ReadIndex call of this node.
using ReadToken = uint64_t;

// Tracks the reads on a leader. They wait for a round of heartbeats that a quorum answers, which
// shows that nobody had replaced the leader when the round started. One round is in flight at a
// time. It serves every read that came before it started; reads that come meanwhile share the next
// round.
//
// Owned by the core, on its thread; emptied when leadership ends.
class LeaderReads {
 public:
  // Identifies a read. `from` is this node if the read is for its own clients, and otherwise the
  // follower that asked.
  struct Read {
    NodeId from;
    uint64_t token = 0;

    bool operator==(const Read&) const = default;
  };
  struct Confirmed {
    Index index;
    std::vector<Read> reads;
  };

  void Add(Read read) { waiting_.push_back(read); }
  // Returns whether reads wait and no round is in flight.
  bool WantsRound() const { return !waiting_.empty() && in_flight_.reads.empty(); }
  // Starts the next round; its reads will be served at `commit`, which must be an entry of the
  // leader's term or follow one.
  void StartRound(Index commit);
  // Starts a round for which no read waits. It also confirms the reads that are in flight.
  void StartEmptyRound() { ++round_; }
  // Returns the number of the last round that was started, or 0. Heartbeats carry this number.
  uint64_t round() const { return round_; }
  // Reports that a quorum has confirmed the rounds up to `round`. Returns the reads that may now be
  // served, if any.
  std::optional<Confirmed> Confirm(uint64_t round);
  // Removes and returns all reads, in order to give them up.
  std::vector<Read> TakeAll();

  bool empty() const { return waiting_.empty() && in_flight_.reads.empty(); }

 private:
  uint64_t round_ = 0;
  Confirmed in_flight_;  // the reads of round_; empty when it has ended
  std::vector<Read> waiting_;
};

// Tracks the reads on a follower. All reads asked for since the last request go to the leader in
// one request with its own id. A request that gets no answer fails after a while.
//
// Owned by the core, on its thread.
class FollowerReads {
 public:
  // Numbers the requests from `first_id`, which must be random so that a late answer from before a
  // restart never matches a new request.
  FollowerReads(uint64_t first_id, uint32_t timeout_ticks)
      : next_id_(first_id), timeout_ticks_(timeout_ticks) {}

  void Add(ReadToken token) { waiting_.push_back(token); }
  bool HasRequest() const { return !waiting_.empty(); }
  // Puts all waiting reads into one request, and returns the id to send to the leader.
  uint64_t TakeRequest();
  // Returns the reads of the request that was answered; none if the id is unknown (a late or
  // duplicate answer).
  std::vector<ReadToken> TakeAnswered(uint64_t id);
  // Counts one tick. Returns the reads that have waited too long.
  std::vector<ReadToken> Tick();
  // Removes and returns all reads, in order to give them up.
  std::vector<ReadToken> TakeAll();

  bool empty() const { return waiting_.empty() && requests_.empty(); }

 private:
  struct Request {
    uint64_t id = 0;
    uint64_t sent_at = 0;
    std::vector<ReadToken> tokens;
  };

  uint64_t next_id_;
  const uint32_t timeout_ticks_;
  uint64_t now_ = 0;  // in ticks
  std::vector<ReadToken> waiting_;
  std::deque<Request> requests_;  // oldest first
};

}  // namespace raftkv::raft
