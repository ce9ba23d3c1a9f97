// Describes one spell in which members are slow or half-deaf, but keep running.
#pragma once

#include <cstdint>
#include <string>

#include "common/rng.h"
#include "common/types.h"

namespace raftkv::sim::sickness {

struct Illness {
  enum class Part : uint8_t {
    kNone,
    kLog,
    kApply,
    kReads,
    kOutgoing,
    kIncoming,
    kBandwidth,
    kProcessor
  };
  static constexpr uint64_t kForEver = UINT64_MAX;
  // With kProcessor, a client writes and deletes many keys, and applying each byte takes this long.
  static constexpr uint64_t kBusyUsPerByte = 50;

  Part part = Part::kNone;
  NodeId victim;  // the id in its flags; none: all members
  bool hits_leader = false;
  uint64_t delay_us = 0;  // of each operation of the disk
  uint64_t bytes_per_second = 0;
  uint64_t ends_at = 0;

  bool Hits(NodeId id) const { return part != Part::kNone && (victim.none() || victim == id); }
  bool Hits(NodeId id, Part in) const { return part == in && Hits(id); }
  // Returns whether the victim can do nothing for its clients.
  bool is_total() const {
    return delay_us == kForEver || part == Part::kOutgoing || part == Part::kIncoming;
  }
};

// The ids of the members count from 1.
Illness DrawIllness(Rng* rng, uint64_t members, NodeId leader);
std::string ToString(const Illness& illness);

}  // namespace raftkv::sim::sickness
