// Frees the tables of log entries that were cut off.
#pragma once

#include <cstdint>

#include "common/status.h"
#include "common/types.h"
#include "store/engine/engine.h"

namespace raftkv::wal {

// Merges the log's tables that hold entries before `first`, which must be deleted and flushed
// already. RocksDB would do that only once eight such tables have gathered. Does nothing if the
// entries that stay, which are written once more, would take more than half of `free_bytes`.
Status MergeAwayCutEntries(store::Engine* engine, Index first, uint64_t free_bytes);

}  // namespace raftkv::wal
