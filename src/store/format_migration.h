// Migrates an applied state from format 1 to format 2, by moving large values out of the records of their
// versions (records/value_record.h). A node does this when it opens its directory, before it serves.
//
// Each version is readable in either layout, and changes it in one batch. So a crash at any point leaves
// a whole store. The next start walks the keys again, and passes quickly over what is moved.
#pragma once

#include <stop_token>

#include "common/status.h"
#include "store/engine/engine.h"
#include "store/records/applied_record.h"

namespace raftkv::store {

// `applied` is the stored record, and nobody else may use kv meanwhile. Takes no more memory than the
// memtables. Returns kResourceExhausted if the disk has no room, and kCancelled after `stop`.
// After kCorruption the store can still serve its other keys.
Status MigrateToFormat2(Engine* engine, const AppliedRecord& applied, const std::stop_token& stop);

}  // namespace raftkv::store
