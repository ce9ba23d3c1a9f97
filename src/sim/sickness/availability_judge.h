// Fails a run in which a sound majority stops serving, leadership flaps, or a member's verdict on its
// own health is wrong. It knows the illness, which the members don't. All checks throw Stuck.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "sim/node/node.h"
#include "sim/sickness/illness.h"

namespace raftkv::sim::sickness {

class AvailabilityJudge {
 public:
  static constexpr int64_t kLeaseSeconds = 5;

  // Begins a spell of illness, or of recovery. `leaders` counts the elected leaders so far.
  void Begin(const Illness& illness, uint64_t now, uint64_t leaders);

  void OnAsked(NodeId node, uint64_t request, uint64_t now);
  void OnAnswered(const Answer& answer);
  void OnRenewed(NodeId node, int64_t ttl_s, uint64_t now);
  // Call it often, for each node.
  void Check(const SimNode& node, uint64_t now, uint64_t leaders);

 private:
  struct Owed {
    NodeId node;
    uint64_t due = 0;
  };

  void CheckVerdict(const SimNode& node, bool has_settled) const;
  [[noreturn]] void Fail(NodeId node, const std::string& what) const;

  Illness illness_;
  uint64_t settles_at_ = UINT64_MAX;
  uint64_t leaders_max_ = UINT64_MAX;
  std::map<uint64_t, Owed> owed_;          // the requests that must succeed
  std::map<NodeId, uint64_t> renewed_at_;  // by the members through which renewals must work
};

}  // namespace raftkv::sim::sickness
