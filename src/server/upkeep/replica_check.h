// Compares the members' data, by a hash of each member's applied state at one revision, and by
// their revisions.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <set>

#include "common/status.h"
#include "common/types.h"
#include "server/view/executor.h"
#include "server/view/local_member.h"

namespace raftkv::server {

// Returns whether two answers can't both be right: their hashes differ, or their revisions
// contradict their applied indexes. Members that applied the same entries are at the same revision,
// and revisions never decrease. So if a member has applied as much as another one, or more, but is
// at a lower revision, it has lost a write (or the other one has applied a write twice).
bool Contradict(const HashKvAnswer& a, const HashKvAnswer& b);

// Returns the members whose data is wrong, given every member's answer for the same revision. These
// are the members that most others contradict. If no majority agrees, they are the members that the
// leader contradicts. As long as a majority of `answers` is right, no correct member is named.
// While writes go on, it may take another comparison to find out who is wrong; until then the
// result is empty.
std::set<NodeId> CorruptMembers(const std::map<NodeId, HashKvAnswer>& answers, NodeId leader);

// Runs the comparison on the leader: hashes the leader's own state, asks the other members for
// their hash at that revision, and raises the alarm for those that differ. A follower that has not
// applied that revision yet is asked again for a while, so that all members can be compared even
// under load.
class ReplicaCheck {
 public:
  using Clock = std::chrono::steady_clock;

  // The time after which a member that lags is asked again, and how many times it is asked.
  static constexpr auto kAskAgainEvery = std::chrono::milliseconds(500);
  static constexpr int kAsksMax = 20;

  // Creates a check that runs at the interval `every`; 0 turns it off.
  ReplicaCheck(std::chrono::seconds every, LocalMember* member, Executor* executor);

  // Posts the work that is due at `now`. Always call it on the same thread, which never waits for
  // the posted work.
  void Step(Clock::time_point now);
  // Interrupts that work. Thread-safe.
  void Stop() { is_stopped_ = true; }

  uint64_t started() const { return started_.load(std::memory_order_relaxed); }

 private:
  void Begin();
  void Ask();
  bool TakeAnswer(NodeId id, const StatusOr<HashKvAnswer>& answer);
  bool WasRemoved(NodeId id) const;
  void Conclude();
  void Raise(NodeId id, const std::string& why);

  const NodeId self_;
  const std::chrono::seconds every_;
  LocalMember* const member_;
  Executor* const executor_;
  std::atomic<bool> is_stopped_{false};
  std::atomic<uint64_t> started_{0};

  // Used by Step only.
  Clock::time_point next_check_{};
  Clock::time_point next_ask_{};

  // Used by Step while `busy_` is false, and by the posted work otherwise.
  std::atomic<bool> busy_{false};
  uint64_t revision_ = 0;                   // the revision being compared
  std::map<NodeId, HashKvAnswer> answers_;  // for revision_, including this node's
  std::set<NodeId> waiting_;                // members still to ask; empty: no check is running
  int asks_ = 0;
};

}  // namespace raftkv::server
