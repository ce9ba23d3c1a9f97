// Keeps the writes that this member has forwarded to a leader. Each attempt is bound to one term, so
// that its fate is known once a later term has committed (docs/internals/durability.md).
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <unordered_map>
#include <unordered_set>

#include "raft/core.h"
#include "server/replica/requests.h"

namespace raftkv::server {

class Forwards {
 public:
  using Time = std::chrono::steady_clock::time_point;

  Forwards(const raft::Core* core, WriteFailures* failures) : core_(core), failures_(failures) {}

  void Add(ReplicaWrite write);
  // Returns the callback of the write that `entry` holds, or null if it is none of these.
  store::ApplyCallback Take(const Entry& entry);
  // Reports that the leader did not take a write. With an OK `status` it is sent again.
  void OnRefused(uint64_t id, Term bound_to, const Status& status);
  // Reports a committed entry of `term`.
  void SettleBefore(Term term);
  // Moves the writes that may be sent again to the front of `to`. Returns whether the leader is
  // another one now: the same would only refuse them again at once.
  bool TakeMissed(std::deque<ReplicaWrite>* to);
  // Adds the connections that have a write which may have to be sent again.
  void AddUndecided(std::unordered_set<uint64_t>* connections) const;

  void Expire(Time now);
  void FailAll(const Status& status);

  Term settled_term() const { return settled_term_; }
  size_t size() const { return forwarded_.size(); }
  uint64_t sent() const { return sent_; }

 private:
  struct Forwarded {
    ReplicaWrite write;  // keeps its command, to send it again
    Term sent_in;
    uint64_t number = 0;     // forwards are numbered as they are sent
    bool is_missed = false;  // this attempt can never be applied
  };

  const raft::Core* const core_;
  WriteFailures* const failures_;
  std::map<uint64_t, Forwarded> forwarded_;  // by request id
  bool has_missed_ = false;
  // For each connection, the number of its last forward that was found in the log, while older ones wait.
  std::unordered_map<uint64_t, uint64_t> last_found_;
  Term settled_term_;  // of the last entry that was handed out to be applied
  uint64_t sent_ = 0;
};

}  // namespace raftkv::server
