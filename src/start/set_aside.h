// Moves a member's files into a new folder, which tools can read as a data directory. The folder is
// below the data directory, because that may be a volume of its own.
#pragma once

#include <cstdint>
#include <string>

#include "common/status.h"
#include "store/files/engine_files.h"

namespace raftkv::start {

// Without a database there is nothing to keep, so the member's other files are deleted. `now_ms`
// names the folder.
Status SetAside(const std::string& data_dir, int64_t now_ms, rocksdb::Env* env);

// After a crash, finishes the move if the database has been moved, and else undoes it.
Status FinishSettingAside(const std::string& data_dir, int64_t now_ms, rocksdb::Env* env);

}  // namespace raftkv::start
