// Keeps the writes that this member has put into its log as the leader, until their fate is known.
#pragma once

#include <chrono>
#include <deque>
#include <vector>

#include "raft/core.h"
#include "server/replica/requests.h"

namespace raftkv::server {

class Proposals {
 public:
  explicit Proposals(WriteFailures* failures) : failures_(failures) {}

  // Call it in log order.
  void Add(LogPosition position, ReplicaWrite* write);
  // Returns whether `entry`, which is committed, is one of these writes. If so, `done` gets its
  // callback, which is null if the client has its response already.
  bool Take(const Entry& entry, store::ApplyCallback* done);
  // Ends the committed writes that don't wait to be applied.
  void AnswerCommitted(const raft::Core& core);

  void Expire(std::chrono::steady_clock::time_point now);
  // Fails the writes whose entries another leader has overwritten.
  void FailDropped(const std::vector<LogPosition>& dropped);
  void FailUpTo(Index last, const Status& status);

  size_t size() const { return proposed_.size(); }

 private:
  struct Proposed {
    LogPosition position;
    store::ApplyCallback done;  // null once answered
    std::chrono::steady_clock::time_point deadline;
  };

  // Also forgets all writes that have their response.
  void FailIf(const auto& has_failed, const Status& status);

  WriteFailures* const failures_;
  std::deque<Proposed> proposed_;
  std::vector<LogPosition> ending_at_commit_;
};

}  // namespace raftkv::server
