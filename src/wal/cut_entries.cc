#include "wal/cut_entries.h"

#include <string>

#include "wal/keys.h"

namespace raftkv::wal {

Status MergeAwayCutEntries(store::Engine* engine, Index first, uint64_t free_bytes) {
  const std::string start = LogKey(first);
  const std::string end = LogKey(Index(UINT64_MAX));
  const rocksdb::Range kept(start, end);
  uint64_t kept_bytes = 0;
  RAFTKV_RETURN_IF_ERROR(store::FromRocksDb(
      engine->db()->GetApproximateSizes(engine->raft_log(), &kept, 1, &kept_bytes),
      "measuring the log"));
  if (kept_bytes > free_bytes / 2) return Status::Ok();
  rocksdb::CompactRangeOptions options;
  options.exclusive_manual_compaction = false;
  return store::FromRocksDb(
      engine->db()->CompactRange(options, engine->raft_log(), nullptr, &kept.start),
      "merging away the entries that were cut off");
}

}  // namespace raftkv::wal
