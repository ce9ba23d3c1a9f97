#include "store/engine/merge_limiter.h"

#include <algorithm>

#include <rocksdb/metadata.h>

#include "common/log.h"
#include "store/engine/tier_plan.h"

namespace raftkv::store {
namespace {

// Estimates the largest merge that lower limits would start at once: all of level 0 with the level
// below it, or one table with the ten that it overlaps in the next level.
uint64_t LargestMergeBytes(Engine* engine, const FamilyHandle& kv) {
  rocksdb::ColumnFamilyMetaData data;
  engine->db()->GetColumnFamilyMetaData(kv.get(), &data);
  const uint64_t base = engine->IntProperty(kv.get(), "rocksdb.base-level");
  uint64_t level0_merge = 0;
  uint64_t largest_table = 0;
  for (const rocksdb::LevelMetaData& level : data.levels) {
    if (level.level == 0 || static_cast<uint64_t>(level.level) == base) level0_merge += level.size;
    if (level.level == 0 || level.level == data.levels.back().level) continue;
    for (const auto& table : level.files) {
      largest_table = std::max<uint64_t>(largest_table, table.size);
    }
  }
  return std::min(data.size, std::max(level0_merge, 11 * largest_table));
}

}  // namespace

int MergeHalvings(uint64_t free_bytes) {
  constexpr uint64_t kUsualMergeBytes = uint64_t{1600} << 20;
  constexpr int kHalvingsMax = 6;
  int halvings = 0;
  while (halvings < kHalvingsMax && (kUsualMergeBytes >> halvings) > free_bytes / 2) ++halvings;
  return halvings;
}

Status MergeLimiter::FitTo(uint64_t free_bytes, uint64_t level0_bytes_max) {
  const FamilyHandle kv = engine_->kv();
  if (kv->GetName() != family_) {
    family_ = kv->GetName();
    usual_ = engine_->db()->GetOptions(kv.get());
    halvings_ = 0;
    tier_bytes_ = 0;
  }
  // Merges grow again only once there is clearly room, so that the settings do not flap.
  const int halvings =
      std::clamp(halvings_, MergeHalvings(free_bytes), MergeHalvings(free_bytes / 3 * 2));
  const uint64_t tier_bytes = halvings == 0 ? level0_bytes_max : 0;
  if (halvings == halvings_ && tier_bytes == tier_bytes_) return Status::Ok();
  // If the disk filled up all at once, it is too late: the merge that this starts would not fit.
  if (halvings > halvings_ && LargestMergeBytes(engine_, kv) > free_bytes / 4 * 3) {
    return Status::Ok();
  }
  if (halvings != halvings_) {
    LogInfo("sizing merges for the free space, free_bytes={} share=1/{}", free_bytes,
            1 << halvings);
  }
  halvings_ = halvings;
  tier_bytes_ = tier_bytes;
  const auto halved = [halvings](uint64_t usual, uint64_t least) {
    return std::to_string(std::min(usual, std::max(usual >> halvings, least)));
  };
  // With smaller files than this, a large store would have too many of them.
  constexpr uint64_t kFileBytesMin = 8 << 20;
  const uint64_t base_bytes = std::max(usual_.max_bytes_for_level_base, tier_bytes);
  const int trigger =
      tier_bytes > 0 ? kTierLevel0Trigger : usual_.level0_file_num_compaction_trigger;
  const rocksdb::Status status = engine_->db()->SetOptions(
      kv.get(), {{"level0_file_num_compaction_trigger", halved(trigger, 2)},
                 {"max_bytes_for_level_base", halved(base_bytes, kFileBytesMin)},
                 {"max_compaction_bytes", halved(usual_.max_compaction_bytes, kFileBytesMin)},
                 {"target_file_size_base", halved(usual_.target_file_size_base, kFileBytesMin)},
                 {"blob_file_size", halved(usual_.blob_file_size, kFileBytesMin)}});
  return FromRocksDb(status, "changing the size of merges");
}

}  // namespace raftkv::store
