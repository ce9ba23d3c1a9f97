// Makes one write to the Raft log. Used by the log writer's thread and by the simulator.
#pragma once

#include <functional>
#include <span>

#include <rocksdb/write_batch.h>

#include "common/status.h"
#include "raft/core.h"
#include "store/engine/engine.h"
#include "wal/fence.h"
#include "wal/log_store.h"

namespace raftkv::wal {

// Makes the tasks durable, in order, by one batch and one sync. `sync` calls DB::SyncWAL. It is not
// called when there is nothing to write, because tasks that only carry messages promise what is
// already on disk. `fence` may be null. After an error the process must end (see LogWriter); the
// message says what failed. `batch` is scratch memory, which the caller may keep so that it need
// not grow again for each write. It keeps at most about 4 MiB between two calls.
Status WriteToLog(store::Engine* engine, LogStore* log, Fence* fence,
                  std::span<const raft::AppendTask> tasks, rocksdb::WriteBatch* batch,
                  const std::function<rocksdb::Status()>& sync);

}  // namespace raftkv::wal
