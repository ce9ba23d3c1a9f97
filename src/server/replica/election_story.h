// Tells why the leader has changed, as far as this member saw it.
#pragma once

#include <string>
#include <utility>

#include "common/log.h"
#include "common/types.h"
#include "raft/core.h"

namespace raftkv::server {

// Not thread-safe.
class ElectionStory {
 public:
  // Each reports what the leader of `term` did.
  void OnHandOver(Term term) { handed_over_in_ = term; }
  void OnLeaderGone(Term term) { gone_in_ = term; }

  // Returns a sentence for the timeline, or "" for the rounds of an election that goes on.
  std::string Tell(NodeId self, const raft::RoleChange& change) {
    const bool had_leader = std::exchange(has_leader_, !change.leader.none());
    if (!has_leader_) {
      if (!had_leader || change.term != last_.term) return "";
      return last_.leader == self ? "stepped down: it no longer had a majority behind it"
                                  : "lost its leader: " + Cause(self);
    }
    std::string text =
        change.leader == self
            ? fmt::format("was elected in term {}: {}", change.term.value(), Cause(self))
            : fmt::format("follows {:x} in term {}", change.leader.value(), change.term.value());
    last_ = change;
    return text;
  }

 private:
  std::string Cause(NodeId self) const {
    if (last_.leader.none()) return "it had seen no leader since its start";
    if (last_.leader == self) return "it had stepped down, and has a majority again";
    const char* what = "was not heard for an election timeout";
    if (gone_in_ == last_.term) what = "closed its connection, and its process was gone";
    if (handed_over_in_ == last_.term) what = "handed leadership over";
    return fmt::format("{:x} {}", last_.leader.value(), what);
  }

  raft::RoleChange last_;  // that named a leader
  bool has_leader_ = false;
  Term handed_over_in_;
  Term gone_in_;
};

}  // namespace raftkv::server
