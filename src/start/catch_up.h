// Brings a stopped member's log up to date from the backup, as a leader would.
#pragma once

#include "backup/rebuild.h"
#include "datadir/open.h"

namespace raftkv::start {

// Adds only committed entries of the member's own log, so a crash or an error leaves a valid member.
// Open the directory again afterwards.
Status CatchUp(backup::Place* place, const backup::Series& newer,
               const backup::RebuildOptions& rebuild, datadir::Directory* data);

}  // namespace raftkv::start
