// Keeps the cluster's calendar (store/records/calendar.h) right.
//
// Each member tells the leader what its wall clock shows. The leader goes by the median of the
// voters, so one wrong clock among three has no effect, not even its own.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>

#include "common/status.h"
#include "common/types.h"
#include "server/view/local_member.h"
#include "store/records/calendar.h"
#include "store/tables/cluster_state.h"

namespace raftkv::server {

// Holds what a member knows at one moment.
struct TimekeeperView {
  std::chrono::steady_clock::time_point now;
  int64_t wall_ms = 0;
  std::optional<uint64_t> cluster_ms;  // none: the cluster's clock is not known yet
  Term term;
  NodeId leader;
  std::set<NodeId> voters;
  // These are of the applied state.
  bool was_shared = false;  // a leader has shared its calendar; ignored in Timekeeper::led_term
  std::optional<int64_t> offset_ms;  // none: the calendar is empty
  store::TermStart term_start;
  Index applied;
  int64_t revision = 0;
};

class Timekeeper {
 public:
  using Clock = std::chrono::steady_clock;

  // As MemberRecord::PublishClock.
  using Publish = std::function<void(const store::ClockNote&, Term term, LocalMember::Done done)>;

  Timekeeper(LocalMember* member, Publish publish)
      : self_(member->id()), member_(member), publish_(std::move(publish)) {}

  // Call it several times a second, on one thread.
  void Step(const TimekeeperView& view);
  // Returns the last term in which Step has found this member leading.
  Term led_term() const { return term_; }
  // Takes what another member's clock shows. Thread-safe.
  void OnClock(NodeId from, int64_t wall_ms, Clock::time_point now);

 private:
  struct Reading {
    int64_t wall_ms = 0;
    Clock::time_point at;
  };
  struct Agreement {
    int64_t offset_ms = 0;
    bool is_own = false;     // this member's clock agrees, so the offset is exact
    bool is_of_all = false;  // every voter has been heard
  };

  void Lead(const TimekeeperView& view, uint64_t cluster_ms);
  void Propose(const TimekeeperView& view, int64_t offset_ms);
  Agreement Agree(const TimekeeperView& view, uint64_t cluster_ms) const;

  const NodeId self_;
  LocalMember* const member_;
  const Publish publish_;

  NodeId told_leader_;
  Clock::time_point next_tell_;

  Term term_;  // the next three are of this term
  Clock::time_point began_;
  // Where the store stood when the calendar was last seen to be right, and when that was.
  store::ClockNote since_;
  std::optional<Clock::time_point> was_right_;
  std::atomic<bool> is_proposing_{false};
  std::atomic<bool> must_share_{false};  // some member may have passed over a note

  mutable std::mutex mutex_;
  std::map<NodeId, Reading> readings_;
};

}  // namespace raftkv::server
