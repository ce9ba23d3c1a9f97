// Writes small files that mark a data directory, for example as having belonged to a node. They are
// outside the database, so that they remain if the database is deleted.
#pragma once

#include <string>

#include "common/status.h"

namespace raftkv::server {

// The file that marks the data directory of every node. It contains the node's name.
inline constexpr char kMemberMarker[] = "member";
// The file that marks the data directory of a member that was removed from its cluster. It says who
// reported the removal.
inline constexpr char kRemovedMarker[] = "removed";

// Writes `content` to `path`, durably and atomically (to a temporary file that is synced and
// renamed; then the directory is synced). Does nothing if the file already has this content.
Status WriteMarkerFile(const std::string& path, const std::string& content);

}  // namespace raftkv::server
