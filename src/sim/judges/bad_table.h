// Checks that a node reports an unreadable table, instead of answering with the keys before it.
#pragma once

#include <cstdint>

#include "common/status.h"
#include "sim/machine/disk.h"
#include "store/engine/engine.h"
#include "store/kv_store.h"

namespace raftkv::sim {

// Rewrites the applied state as small tables of one level, makes one of them unreadable for the
// moment, and reads all keys. `pick` chooses the table. Throws Violation if a read succeeds with
// another answer than before. Returns false if the state is too small for several tables, and an
// error if the disk failed for another reason.
StatusOr<bool> ReadBesideBadTable(store::Engine* engine, const store::KvStore& store, SimDisk* disk,
                                  uint64_t pick);

}  // namespace raftkv::sim
