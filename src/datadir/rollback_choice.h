// Reads and writes the file that says what a member does if its backup is newer than its data.
// `raftkvctl rollback` writes it, and so does a member that is about to catch up from the backup.
#pragma once

#include <string>
#include "common/ids/cluster_history.h"
#include "common/status.h"
#include "datadir/marker_files.h"

namespace raftkv::datadir {

struct RollbackChoice {
  enum class Kind : uint8_t {
    kNone,
    kAccept,   // go on with this data
    kReject,   // take the backup's data, although it lacks writes of this member
    kReplace,  // all members have agreed to set their data aside, and to restore the backup
  };
  Kind kind = Kind::kNone;
  // For kReplace: which data is meant. A database with a later write is kept.
  HistoryId history = {};
  Index last = {};
};

RollbackChoice ReadRollbackChoice(const std::string& data_dir, rocksdb::Env* env = nullptr);
// Removes the file for kNone.
Status WriteRollbackChoice(const std::string& data_dir, const RollbackChoice& choice,
                           rocksdb::Env* env = nullptr);

}  // namespace raftkv::datadir
