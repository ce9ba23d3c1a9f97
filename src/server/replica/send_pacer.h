// Delays the Raft messages that no client waits for, so that several of them leave as one.
//
// At a light load, most of the cost of a write is in waking threads and syncing, on every member.
// But a commit needs only a majority, and only the member that took the write must hear of the
// commit at once. So these wait for a moment:
//
//   - new entries for the followers that the majority does not need
//   - news of a commit, for followers that have no client waiting for it
//   - a follower's acknowledgement that only repeats an earlier one
//
// To Raft this looks like a slower network, so it can't affect safety.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "common/membership.h"
#include "common/types.h"
#include "raft/message.h"

namespace raftkv::server {

// Keeps the order of the messages to each member. Not thread-safe.
class SendPacer {
 public:
  using Time = std::chrono::steady_clock::time_point;

  // No message waits for longer than `delay`.
  SendPacer(NodeId self, std::chrono::microseconds delay) : self_(self), delay_(delay) {}

  // Reports that clients of the follower `from` wait for the entries up to `last`.
  void OnForwarded(NodeId from, Index last) { peers_[from].awaited.push_back(last); }
  // Reports a message from another member.
  void OnReceived(const raft::Message& message);
  // Reports a message that the log writer will send.
  void OnPromised(const raft::Message& message);
  // Lets all messages go, and forgets what was learned about the other members.
  void OnRoleChange();

  void Add(raft::Message message, Time now);
  // Returns the messages to send now.
  std::vector<raft::Message> Take(const Membership& membership, Index commit, Time now);
  // Returns when Take must be called at the latest.
  Time NextDeadline() const;

 private:
  struct Peer {
    std::optional<raft::Message> held;  // an AppendRequest or an AppendResponse
    Time due;
    bool is_urgent = false;     // something else leaves for this member now anyway
    Index sent;                 // the last entry that has left for it
    Index stored;               // the last entry that it has acknowledged
    Index promised;             // the last entry that this member has acknowledged to it
    std::deque<Index> awaited;  // see OnForwarded

    // Returns the held request if it has entries, and otherwise null.
    const raft::AppendRequest* HeldEntries() const;
    bool MustSendNow() const;
  };

  void Release(Peer* peer);
  void ReleaseAndLearn(Peer* peer, Index commit, Time now);
  void ReleaseForMajority(const Membership& membership);

  const NodeId self_;
  const std::chrono::microseconds delay_;
  std::map<NodeId, Peer> peers_;
  std::vector<raft::Message> ready_;
  // If a commit takes longer than the delay, a follower that was kept waiting might have been
  // quicker. So no entries wait for some rounds. Their number grows with each slow commit.
  uint32_t backoff_ = 0;
  uint32_t backoff_left_ = 0;
};

}  // namespace raftkv::server
