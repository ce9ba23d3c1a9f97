// Writes the small files that mark a data directory (datadir/markers.h).
#pragma once

#include <string>

#include "common/status.h"

namespace raftkv::server {

// Writes `content` to `path`, durably and atomically (to a temporary file that is synced and
// renamed; then the directory is synced). Does nothing if the file already has this content.
Status WriteMarkerFile(const std::string& path, const std::string& content);

}  // namespace raftkv::server
