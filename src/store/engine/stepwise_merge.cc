#include "store/engine/stepwise_merge.h"

#include <algorithm>
#include <optional>
#include <ranges>
#include <string>
#include <utility>
#include <vector>

#include <rocksdb/metadata.h>

#include "store/engine/blob_collector.h"
#include "store/engine/merge_guard.h"
#include "store/engine/table_merge.h"
#include "store/files/reserve_file_system.h"

namespace raftkv::store {
namespace {

// A step can't be interrupted, so this bounds how long a node takes to stop.
constexpr uint64_t kStepBytesMax = 256 << 20;
constexpr uint64_t kStepBytesMin = 256 << 10;

using Levels = std::vector<rocksdb::LevelMetaData>;

struct MergeStep : TableMerge {
  bool is_split = false;
};

Levels LevelsOf(Engine* engine, const FamilyHandle& kv) {
  rocksdb::ColumnFamilyMetaData data;
  engine->db()->GetColumnFamilyMetaData(kv.get(), &data);
  return std::move(data.levels);
}

// Returns the next level below `level` that has tables, or else the last one.
const rocksdb::LevelMetaData& LevelBelow(const Levels& levels, int level) {
  return *std::find_if(levels.begin() + level + 1, levels.end() - 1,
                       [](const rocksdb::LevelMetaData& below) { return !below.files.empty(); });
}

// Moves the oldest tables of level 0, which RocksDB lists last, to the empty level `target`.
std::optional<MergeStep> MoveFromLevel0(const rocksdb::LevelMetaData& level0, int target,
                                        uint64_t sequence_max, uint64_t step_bytes) {
  MergeStep step{{.tables = {}, .level = target, .table_bytes_max = step_bytes / 4}};
  uint64_t bytes = 0;
  for (const rocksdb::SstFileMetaData& table : level0.files | std::views::reverse) {
    bytes += table.size;
    if (table.smallest_seqno > sequence_max || (bytes > step_bytes && !step.tables.empty())) break;
    step.tables.push_back(table.name);
  }
  if (step.tables.empty()) return std::nullopt;
  return step;
}

// Merges a table of `level` with the tables that it overlaps below. Splits it if those do not fit.
MergeStep MergeOrSplit(const Levels& levels, int level, const rocksdb::SstFileMetaData& table,
                       uint64_t step_bytes, bool may_split) {
  const rocksdb::LevelMetaData& below = LevelBelow(levels, level);
  uint64_t bytes = table.size;
  int overlapped = 0;
  for (const rocksdb::SstFileMetaData& other : below.files) {
    if (other.largestkey < table.smallestkey || table.largestkey < other.smallestkey) continue;
    bytes += other.size;
    ++overlapped;
  }
  // Splitting does not help below three, because even a tiny table may overlap two.
  if (may_split && bytes > step_bytes && overlapped > 2) {
    return {{{table.name}, level, table.size / 4}, /*is_split=*/true};
  }
  return {{{table.name}, below.level, step_bytes / 4}};
}

// Empties the upper levels first, so that the last one, which is the largest, is rewritten once.
std::optional<MergeStep> NextStep(const Levels& levels, uint64_t sequence_max, uint64_t step_bytes,
                                  bool may_split) {
  const rocksdb::LevelMetaData& top = LevelBelow(levels, 0);
  if (top.level > 1) {
    auto step = MoveFromLevel0(levels.front(), top.level - 1, sequence_max, step_bytes);
    if (step) return step;
  }
  for (auto level = levels.begin() + 1; level != levels.end() - 1; ++level) {
    for (const rocksdb::SstFileMetaData& table : level->files) {
      if (table.smallest_seqno > sequence_max) continue;
      return MergeOrSplit(levels, level->level, table, step_bytes, may_split);
    }
  }
  return std::nullopt;
}

// Returns half of the room, because the log and flushes go on writing.
uint64_t StepBytes(Engine* engine, uint64_t floor_bytes) {
  uint64_t free_bytes = 0;
  if (!engine->db()->GetEnv()->GetFreeSpace(engine->db()->GetName(), &free_bytes).ok()) {
    return kStepBytesMax;
  }
  const uint64_t room = free_bytes - std::min(free_bytes, floor_bytes);
  return std::clamp(room / 2, kStepBytesMin, kStepBytesMax);
}

Status RunSteps(Engine* engine, uint64_t floor_bytes, const std::atomic<bool>& canceled) {
  constexpr int kPauseMicroseconds = 200'000;
  constexpr int kTriesMax = 3;
  rocksdb::Env* const env = engine->db()->GetEnv();
  const FamilyHandle kv = engine->kv();
  // Tables that hold only later writes stay where they are. Otherwise this might never end.
  const uint64_t sequence_max = engine->db()->GetLatestSequenceNumber();
  bool may_split = true;
  int failed_tries = 0;
  std::vector<std::string> refused;
  while (!canceled && engine->kv() == kv) {
    if (!engine->db()->GetOptions(kv.get()).disable_auto_compactions) {
      env->SleepForMicroseconds(kPauseMicroseconds);  // until MergeGuard has paused them
      continue;
    }
    const std::optional<MergeStep> step =
        NextStep(LevelsOf(engine, kv), sequence_max, StepBytes(engine, floor_bytes), may_split);
    if (!step) break;
    std::vector<std::string> outputs;
    const rocksdb::Status status =
        RunTableMerge(engine, kv, *step, floor_bytes, /*canceled=*/nullptr, &outputs);
    if (IsReserveReached(status)) {
      if (++failed_tries == kTriesMax) return ErrNoRoomToDefragment(floor_bytes);
      // An automatic merge that began before the pause may have taken the room.
      env->SleepForMicroseconds(kPauseMicroseconds);
      RAFTKV_RETURN_IF_ERROR(engine->DeleteUnusedFiles());
      continue;
    }
    if (engine->kv() != kv || status.IsColumnFamilyDropped()) break;
    // RocksDB is merging one of the tables (Aborted), or has just removed it (InvalidArgument).
    // A second InvalidArgument for the same tables is a real error.
    if (status.IsAborted() ||
        (status.IsInvalidArgument() && std::exchange(refused, step->tables) != step->tables)) {
      env->SleepForMicroseconds(kPauseMicroseconds);
      continue;
    }
    RAFTKV_RETURN_IF_ERROR(FromRocksDb(status, "merging tables in small steps"));
    failed_tries = 0;
    may_split = !step->is_split || outputs.size() > 1;
  }
  return Status::Ok();
}

}  // namespace

bool HasUnmergedTables(Engine* engine) {
  const Levels levels = LevelsOf(engine, engine->kv());
  return std::any_of(levels.begin(), levels.end() - 1,
                     [](const rocksdb::LevelMetaData& level) { return !level.files.empty(); });
}

Status MergeStepwise(Engine* engine, uint64_t floor_bytes, const std::atomic<bool>& canceled) {
  // Automatic merges would take the room that the steps need.
  engine->merge_guard()->SetHeld(true);
  Status status = RunSteps(engine, floor_bytes, canceled);
  engine->merge_guard()->SetHeld(false);
  return status;
}

}  // namespace raftkv::store
