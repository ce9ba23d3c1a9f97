// Tells a backup directory that is empty from one whose disk is not mounted.
#pragma once

#include <string>

#include "common/status.h"

namespace raftkv::server {

// Fails unless what `place` holds, or lacks, can be believed. Buckets always pass. Makes a missing
// directory only at the top of a mounted disk.
Status CheckBackupDisk(std::string place);

}  // namespace raftkv::server
