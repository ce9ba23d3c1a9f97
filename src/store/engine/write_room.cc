#include "store/engine/write_room.h"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <string>
#include <thread>

#include "common/progress/work_meter.h"
#include "store/engine/engine_options.h"

namespace raftkv::store {
namespace {

constexpr auto kRoomPollInterval = std::chrono::milliseconds(2);

// Returns the number of tables in level 0, or 0 if there are few or writes must not wait for merges.
int CrowdedLevel0Tables(rocksdb::DB* db, rocksdb::ColumnFamilyHandle* kv) {
  std::string text;
  int tables = 0;
  if (!db->GetProperty(kv, "rocksdb.num-files-at-level0", &text)) return 0;
  (void)std::from_chars(text.data(), text.data() + text.size(), tables);
  if (tables + 1 < kLevel0SlowsWrites) return 0;
  // The merge planner lifts the limits while merges lack disk space.
  const rocksdb::Options options = db->GetOptions(kv);
  const bool is_lifted =
      options.disable_auto_compactions ||
      options.level0_stop_writes_trigger > kLevel0StopsWrites + WriteRoom::kSpareTables;
  return is_lifted ? 0 : tables;
}

}  // namespace

void WriteRoom::AwaitWrite(rocksdb::DB* db, rocksdb::ColumnFamilyHandle* kv, uint64_t bytes) {
  // A check takes RocksDB's mutex, so small batches share one.
  if ((unchecked_bytes_ += bytes) < std::min<uint64_t>(memtable_bytes_ / 16, 256 << 10)) return;
  const uint64_t written = unchecked_bytes_.exchange(0);

  const auto memtables_are_full = [&] {
    uint64_t full = 0;
    uint64_t used = 0;
    db->GetIntProperty(kv, rocksdb::DB::Properties::kNumImmutableMemTable, &full);
    if (full == 0) return false;
    // One batch can be larger than a memtable, so their number does not bound their size.
    db->GetIntProperty(kv, rocksdb::DB::Properties::kCurSizeAllMemTables, &used);
    return full >= kKvMemtables || used + bytes > kKvMemtables * memtable_bytes_;
  };
  {
    const MeteredWait wait(Worker::kFlush);
    while (!has_failed_ && memtables_are_full()) std::this_thread::sleep_for(kRoomPollInterval);
  }

  const int tables = CrowdedLevel0Tables(db, kv);
  if (tables < kLevel0SlowsWrites) return;
  const MeteredWait wait(Worker::kMerge);
  // Slowing down first spreads the wait over many writes: 16 MB/s, and less with each table.
  const auto bytes_per_us = static_cast<uint64_t>(std::max(16 + kLevel0SlowsWrites - tables, 4));
  std::this_thread::sleep_for(std::chrono::microseconds(written / bytes_per_us));
  while (!has_failed_ && CrowdedLevel0Tables(db, kv) >= kLevel0StopsWrites) {
    std::this_thread::sleep_for(kRoomPollInterval);
  }
}

bool WriteRoom::MayFlush(rocksdb::DB* db, rocksdb::ColumnFamilyHandle* kv) const {
  return has_failed_ || CrowdedLevel0Tables(db, kv) == 0;
}

}  // namespace raftkv::store
