// Forwards questions about leases from a member to the leader, which alone can answer them.
//
// Uses no threads, network or clock, like LeaseKeeper.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <vector>

#include "common/status.h"
#include "common/types.h"
#include "server/lease/lease_keeper.h"

namespace raftkv::server {

// Holds a client's question to the leader about one lease.
struct LeaseQuestion {
  int64_t id = 0;
  bool renew = false;  // give it its full TTL again; otherwise only look
  // Receives the answer. It is called exactly once, and must not block.
  std::function<void(StatusOr<LeaseStanding>)> done;
  std::chrono::steady_clock::time_point deadline;
};

// Collects questions for a moment, so that many go in one message, and sends them again when the
// message or the leader is lost. Not thread-safe.
class LeaseRelay {
 public:
  using Time = std::chrono::steady_clock::time_point;

  struct Sent {
    uint64_t number = 0;  // the answer names it
    int64_t id = 0;
    bool renew = false;
  };

  // Creates a relay that numbers its questions from `first_number` on. Choose that number at
  // random, because answers to a former process may still arrive. A question without an answer is
  // sent again after `resend_after`.
  LeaseRelay(uint64_t first_number, std::chrono::milliseconds resend_after)
      : next_number_(first_number), resend_after_(resend_after) {}

  void Add(LeaseQuestion question, Time now);
  // Returns what is to be sent to the leader now.
  std::vector<Sent> Take(Time now);
  // Reports a new leader. All unanswered questions become due at once.
  void OnNewLeader(Time now);
  void OnAnswer(uint64_t number, const LeaseStanding& standing);
  // Reports that the node that was asked does not lead. The question is sent again later.
  void OnRefused(uint64_t number, Time now);
  // Ends questions whose deadline has passed, with `status`.
  void Expire(Time now, const Status& status);
  // Returns all questions without an answer, and forgets them. Call it when this node becomes
  // leader or stops.
  std::vector<LeaseQuestion> TakeAll();

  bool empty() const { return questions_.empty(); }
  // Returns when Take may have something. Call it only while the relay is not empty.
  Time next() const { return next_; }

 private:
  struct Asked {
    LeaseQuestion question;
    Time due;  // when to send it (again)
  };

  uint64_t next_number_;
  const std::chrono::milliseconds resend_after_;
  std::map<uint64_t, Asked> questions_;  // by number, so in the order in which they came
  Time next_ = Time::max();
};

}  // namespace raftkv::server
