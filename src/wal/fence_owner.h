// Tells whose directory this is, when the database no longer does.
#pragma once

#include <string>
#include <utility>

#include "common/types.h"

namespace raftkv::wal {

// Returns the ids in the bytes of a fence (fence.h), or none if both its records are damaged.
std::pair<ClusterId, NodeId> OwnerOfFence(std::string bytes);

}  // namespace raftkv::wal
