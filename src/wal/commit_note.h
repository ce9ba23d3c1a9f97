// Notes how far the log is committed, before the entries are applied and clients can see them.
//
// The commit index in the hard state is stored only with the next write to the log. This note is
// always up to date, and cheap because it is never synced. So it survives if the process is killed,
// but not always a power failure. It lies in the fence's file (docs/reference/on-disk-format.md).
#pragma once

#include <memory>
#include <string>

#include <rocksdb/env.h>

#include "common/status.h"
#include "common/types.h"
#include "wal/log_store.h"

namespace raftkv::wal {

// Not thread-safe. Once the node runs, the apply thread owns it.
class CommitNote {
 public:
  // Opens the note in the fence at `path`, which must exist. `env` is as in store::EngineOptions.
  static StatusOr<CommitNote> Open(const std::string& path, const RecoveredLog& log,
                                   rocksdb::Env* env = nullptr);

  // Returns the last entry of the log that is known to be committed, by the note or the hard state.
  Index commit() const { return commit_; }

  Status Write(LogPosition committed);

 private:
  std::unique_ptr<rocksdb::RandomRWFile> file_;
  Index commit_;
};

}  // namespace raftkv::wal
