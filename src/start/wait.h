// Names the reasons for which a node serves no clients although it runs.
#pragma once

#include <cstdint>

#include "common/status.h"

namespace raftkv::start {

// Nodes send these numbers, so never change them.
enum class Wait : uint8_t {
  kNone = 0,
  kForMembers = 1,  // which may simply be late
  kAtWork = 2,      // it ends without an operator
  kHasBackup = 3,   // no member has data, but the backup has
  kLostData = 4,    // the cluster knows this member, whose data is gone or unusable
  kOldData = 5,     // the backup is newer than the members
  kOtherSite = 6,   // may have taken over
  kSplit = 7,       // other nodes have writes that this member lacks
};
inline constexpr Wait kLastWait = Wait::kSplit;

// Anybody may ask a node why it waits, so these texts name no address, path or bucket.
const char* DescribeWait(Wait wait);
// Returns the error for the calls that a node refuses meanwhile.
Status ErrWaits(Wait wait);

}  // namespace raftkv::start
