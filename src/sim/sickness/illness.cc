#include "sim/sickness/illness.h"

#include <fmt/core.h>

#include "sim/units.h"

namespace raftkv::sim::sickness {

Illness DrawIllness(Rng* rng, uint64_t members, NodeId leader) {
  using Part = Illness::Part;
  constexpr Part kParts[] = {Part::kLog,      Part::kLog,       Part::kLog,
                             Part::kApply,    Part::kReads,     Part::kOutgoing,
                             Part::kIncoming, Part::kBandwidth, Part::kProcessor};
  Illness illness{.part = kParts[rng->Below(std::size(kParts))]};
  if (illness.part == Part::kProcessor) return illness;
  const bool is_of_disk = illness.part <= Part::kReads;
  if (is_of_disk && rng->Percent(25)) {
    illness.delay_us = rng->Between(100, 700) * kMillisecond;
    return illness;
  }
  if (is_of_disk) {
    illness.delay_us =
        rng->Percent(50) ? Illness::kForEver : rng->Between(400, 2000) * kMillisecond;
  }
  if (illness.part == Part::kBandwidth) illness.bytes_per_second = rng->Between(500, 5000);
  illness.hits_leader = illness.part != Part::kBandwidth && rng->Percent(60);
  const NodeId follower((leader.value() + rng->Below(members - 1)) % members + 1);
  illness.victim = illness.hits_leader ? leader : follower;
  return illness;
}

std::string ToString(const Illness& illness) {
  const std::string who = illness.victim.none()
                              ? "every node"
                              : fmt::format("{} {}", illness.hits_leader ? "leader" : "follower",
                                            illness.victim.value());
  const std::string how = illness.delay_us == Illness::kForEver
                              ? "hang"
                              : fmt::format("take {} ms", illness.delay_us / kMillisecond);
  switch (illness.part) {
    case Illness::Part::kNone:
      break;
    case Illness::Part::kLog:
      return fmt::format("the syncs of {} {}", who, how);
    case Illness::Part::kApply:
      return fmt::format("the batches that {} applies {}", who, how);
    case Illness::Part::kReads:
      return fmt::format("the reads of {} {}", who, how);
    case Illness::Part::kOutgoing:
      return "all messages from " + who + " are lost";
    case Illness::Part::kIncoming:
      return "all messages to " + who + " are lost";
    case Illness::Part::kProcessor:
      return "large writes keep every node busy";
    case Illness::Part::kBandwidth:
      return fmt::format("the link to {} carries {} bytes/s", who, illness.bytes_per_second);
  }
  return "all are well";
}

}  // namespace raftkv::sim::sickness
