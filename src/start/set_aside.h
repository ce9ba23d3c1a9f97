// Moves a member's files into a new folder, which tools can read as a data directory. The folder is
// below the data directory, because that may be a volume of its own.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/status.h"
#include "datadir/start_record.h"

namespace raftkv::start {

struct AsideMove {
  std::string data_dir;
  datadir::StartRecordFile* record = nullptr;
  int64_t now_ms = 0;  // names the folder
  rocksdb::Env* env = nullptr;
};

// Without a database there is nothing to keep, so the member's other files are deleted. `lost` are the
// writes that only this data has, if that is known.
Status SetAside(const AsideMove& move, const std::optional<raftkvpb::LostWrites>& lost);

// After a crash, finishes the move if the database has been moved, and else undoes it.
Status FinishSettingAside(const AsideMove& move);

struct AsideFolder {
  std::string path;
  uint64_t bytes = 0;
  std::optional<raftkvpb::LostWrites> lost;
};
std::vector<AsideFolder> ListSetAside(const std::string& data_dir, rocksdb::Env* env);

}  // namespace raftkv::start
