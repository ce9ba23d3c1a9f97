// Lists the reasons that a Status can carry. Code that must tell two errors of one Code apart asks
// for the reason, never for the message, which is for people and may be reworded.
#pragma once

#include <cstdint>

#include "common/status.h"

namespace raftkv {

// The numbers are neither stored nor sent.
enum class Reason : uint8_t {
  kNone = 0,

  // About this node's membership.
  kRemoved,  // an operator has removed the member, or the leader has replaced it
  kLeftOut,  // the cluster was recovered from a lost majority without it
};

}  // namespace raftkv
