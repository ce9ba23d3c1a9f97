#include "store/engine/tier_merger.h"

#include <pthread.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <rocksdb/metadata.h>

#include "common/log.h"
#include "store/engine/tier_plan.h"
#include "store/files/reserve_file_system.h"

namespace raftkv::store {
namespace {

constexpr auto kRestAfterFailedMerge = std::chrono::minutes(10);

bool IsUnderWay(const std::future<void>& merge) {
  return merge.valid() && merge.wait_for(std::chrono::seconds(0)) != std::future_status::ready;
}

// Of level 0, lists only the tables that are newer than all that are being merged.
TierSizes TierSizesOf(const rocksdb::ColumnFamilyMetaData& kv) {
  TierSizes sizes;
  for (const auto& table : kv.levels.front().files) {
    if (table.being_compacted) break;
    sizes.level0.push_back(table.size);
  }
  sizes.last_bytes = kv.levels.back().size;
  sizes.middle_bytes = kv.size - kv.levels.front().size - sizes.last_bytes;
  sizes.blob_bytes = kv.blob_file_size;
  return sizes;
}

// Returns nothing while RocksDB is merging one of the tables.
std::optional<TableMerge> MergeOfPlan(const TierPlan& plan, const rocksdb::ColumnFamilyMetaData& kv,
                                      uint64_t table_bytes_max) {
  TableMerge merge;
  bool is_busy = false;
  const auto add = [&](const rocksdb::SstFileMetaData& table) {
    merge.tables.push_back(table.name);
    is_busy = is_busy || table.being_compacted;
  };
  if (plan.action == TierPlan::Action::kJoin) {
    for (size_t i = 0; i < plan.count; ++i) add(kv.levels.front().files[plan.first + i]);
  } else {
    for (const rocksdb::LevelMetaData& level : kv.levels) std::ranges::for_each(level.files, add);
    merge.level = kv.levels.back().level;
    merge.table_bytes_max = table_bytes_max;
  }
  if (is_busy) return std::nullopt;
  return merge;
}

}  // namespace

TierMerger::TierMerger(Engine* engine, uint64_t reserve_bytes,
                       std::function<void(const Status&)> on_failure)
    : engine_(engine), reserve_bytes_(reserve_bytes), on_failure_(std::move(on_failure)) {}

TierMerger::~TierMerger() { Stop(); }

void TierMerger::Step(uint64_t free_bytes, Clock::time_point now) {
  // If something else fills the disk, the merge must make room before clients are refused.
  constexpr uint64_t kSpareBytesToGoOn = uint64_t{2} << 30;
  const uint64_t spare_bytes = free_bytes - std::min(free_bytes, reserve_bytes_);
  if (must_rest_.exchange(false) || (is_merging() && spare_bytes < kSpareBytesToGoOn)) {
    rest_until_ = now + kRestAfterFailedMerge;
  }
  if (now < rest_until_ || engine_->merge_guard() == nullptr) {
    GiveWay();
    level0_bytes_max_ = 0;
    return;
  }
  if (IsUnderWay(join_) || (canceled_ && is_merging())) return;
  canceled_ = false;

  // Listing thousands of files ten times a second would keep an idle node busy.
  const FamilyHandle kv = engine_->kv();
  const uint64_t version = engine_->IntProperty(kv.get(), "rocksdb.current-super-version-number");
  if (std::exchange(planned_version_, version) == version && now < next_plan_) return;
  next_plan_ = now + std::chrono::seconds(5);
  StartIfDue(kv, spare_bytes);
}

void TierMerger::StartIfDue(const FamilyHandle& kv, uint64_t spare_bytes) {
  const bool merges_all = IsUnderWay(merge_all_);
  const rocksdb::Options options = engine_->db()->GetOptions(kv.get());
  rocksdb::ColumnFamilyMetaData tables;
  engine_->db()->GetColumnFamilyMetaData(kv.get(), &tables);
  TierSizes sizes = TierSizesOf(tables);
  sizes.memtable_bytes = options.write_buffer_size;
  sizes.spare_bytes = spare_bytes;
  const TierPlan plan = merges_all ? PlanJoin(sizes) : PlanTiers(sizes);
  if (!merges_all) level0_bytes_max_ = plan.level0_bytes_max;
  if (plan.action == TierPlan::Action::kWait) return;
  std::optional<TableMerge> merge = MergeOfPlan(plan, tables, options.target_file_size_base);
  if (!merge) return;
  std::future<void>& slot = plan.action == TierPlan::Action::kJoin ? join_ : merge_all_;
  slot = std::async(std::launch::async, [this, family = kv, merge = *std::move(merge)]() mutable {
    // The future keeps this function, but must not keep a family that a snapshot replaces.
    Run(std::exchange(family, nullptr), merge);
  });
}

void TierMerger::Run(const FamilyHandle& kv, const TableMerge& merge) {
  pthread_setname_np(pthread_self(), "tier-merge");
  const rocksdb::Status status = RunTableMerge(engine_, kv, merge, reserve_bytes_, &canceled_);
  if (status.ok() && merge.level > 0) LogInfo("merged all tables, tables={}", merge.tables.size());
  // RocksDB has begun to merge one of the tables (Aborted), or has removed it (InvalidArgument).
  if (status.ok() || status.IsAborted() || status.IsInvalidArgument()) return;
  if (const Status deleted = engine_->DeleteUnusedFiles(); !deleted.ok()) on_failure_(deleted);
  if (status.IsColumnFamilyDropped() || (canceled_ && IsReserveReached(status))) return;
  must_rest_ = true;
  on_failure_(FromRocksDb(status, "merging tables"));
}

void TierMerger::GiveWay() { canceled_ = true; }

void TierMerger::Stop() {
  canceled_ = true;
  if (join_.valid()) join_.get();
  if (merge_all_.valid()) merge_all_.get();
}

bool TierMerger::is_merging() const { return IsUnderWay(join_) || IsUnderWay(merge_all_); }

}  // namespace raftkv::store
