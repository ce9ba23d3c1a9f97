#include "store/merges/merge_planner.h"

#include <algorithm>
#include <utility>

#include "common/events/events.h"
#include "common/log.h"
#include "store/engine/engine_options.h"
#include "store/engine/kv_kinds.h"
#include "store/merges/tier_plan.h"

namespace raftkv::store {
namespace {

using std::chrono::minutes;
using std::chrono::seconds;

constexpr seconds kRewriteRestMin(5);
constexpr uint64_t kBlobGrowthMebibytes = 128;
// Level 0 can't be merged down during a merge of all tables, so that must end before flushes stall writes.
constexpr uint64_t kOneMergeMebibytesMax = 2048;
// Any slower, and a node under full load would need its next merge of all tables before it is done.
constexpr uint64_t kFreedMebibytesPerSecond = 128;
constexpr size_t kFlushesBetweenSteps = 6;  // an upper estimate

bool HasMuchGarbage(const StateSize& size) {
  return static_cast<double>(size.Bytes() - size.BytesInUse()) >
         kGarbageShareMax * static_cast<double>(size.Bytes());
}

}  // namespace

std::optional<std::chrono::milliseconds> ReclaimDelay(const StateSize& size, bool disk_is_full,
                                                      uint64_t mebibyte) {
  constexpr uint64_t kWaitMsPerMebibyte = 3200;
  constexpr std::chrono::milliseconds kAtOnce(0);
  if (size.deletions == 0 && size.blob_garbage_bytes == 0) return std::nullopt;
  if (disk_is_full) return kAtOnce;
  if (size.Bytes() < 4 * mebibyte) return std::nullopt;
  if (HasMuchGarbage(size)) return kAtOnce;
  if (size.deletions == 0) return std::nullopt;
  // A few deletions may hide most of the large values, and the merge that shows it is cheap.
  if (size.blob_bytes >= size.table_bytes) return kAtOnce;
  return std::chrono::milliseconds(kWaitMsPerMebibyte * size.table_bytes / mebibyte);
}

MergeOrders MergePlanner::Step(const MergeFacts& facts) {
  MergeOrders orders;
  resumes_compaction_ = resumes_compaction_ && facts.is_compacting();
  LookForQuiet(facts);
  LookForLongCompaction(facts);
  const bool is_merging = is_running_[MergeJob::kMain] || is_running_[MergeJob::kJoin];
  if (!is_merging) {
    if (!rewrite_) LookForGarbage(facts);
    // A request takes the place of an automatic rewrite.
    if (rewrite_ ? facts.is_requested && !rewrite_->is_requested()
                 : facts.is_requested || IsRewriteDue(facts)) {
      rewrite_.emplace(options_, facts,
                       std::exchange(resumes_compaction_, false) || rewrite_.has_value());
      due_at_.reset();
      began_at_ = facts.now;
      bytes_before_ = facts.measure_disk();
    }
    if (rewrite_) StepRewrite(facts, &orders);
  } else if (rewrite_) {
    orders.cancels = facts.is_requested && !rewrite_->is_requested();
  } else {
    // If something else fills the disk, a merge in tiers must make room before clients are refused.
    const bool lacks_room = facts.free_bytes < options_.reserve_bytes + 2048 * options_.mebibyte;
    if (lacks_room) rests_until_[MergeJob::kMain] = facts.now + minutes(10);
    orders.cancels = lacks_room || facts.is_requested || facts.is_damaged;
  }
  // The limit is in force before a compaction begins, because one can fill the disk between two steps.
  if (IsCompactionLimited(options_, facts)) {
    const bool holds =
        HasNoRoomForMarkers(options_, facts) || (rewrite_ && rewrite_->HoldsCompaction(facts));
    orders.compaction_limit = holds ? 0 : MarkerBytesPerFlush(options_, facts);
  }
  if (!rewrite_ && !orders.cancels) Begin(NextTierJob(facts), &orders);
  Begin(NextLogJob(facts), &orders);
  // While writes are stopped, RocksDB takes new settings only once they go on. If those settings leave
  // the stop in force, the caller would be blocked, and could never lift it.
  const MergeSettings wanted = ChooseSettings(facts);
  const bool is_stop_near = facts.kv.levels.front().files.size() + kFlushesBetweenSteps >=
                            static_cast<size_t>(kLevel0StopsWrites);
  if (!is_stop_near || !wanted.may_stall_writes) settings_ = wanted;
  orders.settings = settings_;
  return orders;
}

void MergePlanner::Begin(std::optional<MergeJob> job, MergeOrders* orders) {
  if (!job) return;
  is_running_[job->lane] = true;
  orders->jobs.push_back(*std::move(job));
}

void MergePlanner::OnDone(MergeJob::Lane lane, const MergeResult& result, const MergeFacts& facts) {
  is_running_[lane] = false;
  if (lane == MergeJob::kMain && rewrite_) return rewrite_->OnDone(result, facts);
  if (lane == MergeJob::kMain) {
    if (result.ok()) LogInfo("merged all tables, tables={}", merged_.size());
    merged_.clear();
  }
  const Code code = result.status().code();
  if (result.ok() || code == Code::kCancelled) return;
  // While writes are refused, no later tidying may come to ask for the log's space again.
  if (lane == MergeJob::kLog && code == Code::kResourceExhausted)
    log_retry_bytes_ = facts.free_bytes + options_.mebibyte;
  if (code != Code::kUnavailable) LogWarning("{}", result.status().message());
  const bool gives_up_tiers = code != Code::kUnavailable && lane != MergeJob::kLog;
  if (gives_up_tiers) rests_until_[MergeJob::kMain] = facts.now + minutes(10);
  rests_until_[lane == MergeJob::kLog ? lane : MergeJob::kJoin] =
      facts.now + seconds(code == Code::kUnavailable ? 1 : 10);
}

void MergePlanner::LookForQuiet(const MergeFacts& facts) {
  constexpr uint64_t kRecordsPerSecondMax = 1000;  // a put writes three to six
  if (!quiet_looked_at_) first_sequence_ = facts.sequence;
  const bool has_few = quiet_looked_at_ && facts.sequence - quiet_sequence_ < kRecordsPerSecondMax;
  if (has_few && facts.now < *quiet_looked_at_ + seconds(1)) return;
  is_quiet_ = has_few;
  quiet_looked_at_ = facts.now;
  quiet_sequence_ = facts.sequence;
}

// RocksDB would merge each table of deletion markers at once, and copy the markers from level to level. If a
// compaction removes much of the store, it is cheaper to gather them in level 0. The rewrite then drops
// them in one merge of all tables.
void MergePlanner::LookForLongCompaction(const MergeFacts& facts) {
  constexpr uint64_t kMarkerBytesPerRevision = 128;  // in a memtable
  constexpr uint64_t kTableBytesPerRevisionMax =
      512;  // about, because large values lie in blob files
  const auto revisions = static_cast<uint64_t>(facts.compact_revision - facts.compacted_to);
  const bool is_long =
      facts.is_compacting() && revisions >= std::max(facts.memtable_bytes / kMarkerBytesPerRevision,
                                                     facts.kv.size / kTableBytesPerRevisionMax);
  // Keep gathering for a while after the compaction has ended, so that the rewrite can begin.
  if (is_long || (gathers_markers_until_ && (facts.is_compacting() || rewrite_)))
    gathers_markers_until_ = facts.now + 2 * kRewriteRestMin;
  // Like any large piece of a rewrite, the merge may take a quarter of the room.
  const bool fits =
      !IsCompactionLimited(options_, facts) &&
      facts.kv.size <= std::min(kOneMergeMebibytesMax * options_.mebibyte,
                                BytesAbove(facts.free_bytes, options_.reserve_bytes) / 4);
  if (!fits || facts.now > gathers_markers_until_) gathers_markers_until_.reset();
}

void MergePlanner::LookForGarbage(const MergeFacts& facts) {
  if (facts.now < next_look_at_ || facts.is_damaged) return;
  next_look_at_ = facts.now + seconds(1);
  const auto make_due = [this](Time at) { due_at_ = std::min(due_at_.value_or(at), at); };
  const Situation before =
      std::exchange(situation_, {facts.kv.name, facts.compacted_to, facts.is_disk_full});
  if (before != situation_) {
    const StateSize size = facts.measure();
    if (std::get<std::string>(before) != facts.kv.name) {
      blob_bytes_in_use_ = BytesAbove(size.blob_bytes, size.blob_garbage_bytes);
    }
    // Shorten the rest, which can last an hour in a large store while its garbage keeps growing.
    if (HasMuchGarbage(size))
      rewrites_rest_until_ = std::min(rewrites_rest_until_, facts.now + kRewriteRestMin);
    if (const auto delay = ReclaimDelay(size, facts.is_disk_full, options_.mebibyte))
      make_due(facts.now + *delay);
  }
  // Garbage in blob files shows only when tables are merged, so look once they have doubled.
  blob_bytes_in_use_ = std::min(blob_bytes_in_use_, facts.kv.blob_file_size);
  const uint64_t growth = facts.kv.blob_file_size - blob_bytes_in_use_;
  if (growth >= std::max(kBlobGrowthMebibytes * options_.mebibyte,
                         blob_bytes_in_use_ + BytesOfReferringTables(facts.kv))) {
    make_due(facts.now);
  }
}

bool MergePlanner::IsRewriteDue(const MergeFacts& facts) const {
  if (facts.is_damaged) return false;
  // A compaction that has reached its limit waits for a rewrite's flush.
  if (IsCompactionLimited(options_, facts) && facts.is_compacting() &&
      facts.unflushed_bytes >= MarkerBytesPerFlush(options_, facts)) {
    return true;
  }
  if (!due_at_ || facts.now < *due_at_) return false;
  if (facts.now < rewrites_rest_until_ && !facts.is_disk_full) return false;
  if (!failure_ || facts.now >= failure_->time + minutes(30)) return true;
  // One that lacked room is repeated once more was compacted, or clearly more of the disk is free.
  return facts.now >= failure_->time + kRewriteRestMin &&
         (situation_ != failure_->situation ||
          BytesAbove(facts.free_bytes, failure_->free_bytes) >= 16 * options_.mebibyte);
}

void MergePlanner::StepRewrite(const MergeFacts& facts, MergeOrders* orders) {
  constexpr int kRestFactor = 10;
  Begin(rewrite_->Next(facts, gathers_markers_until_.has_value()), orders);
  if (!rewrite_->result()) return;
  const Status status = *rewrite_->result();
  const Time::duration took = facts.now - began_at_;
  orders->has_rewritten = status.ok();
  if (status.ok()) {
    // Growth alone begins a rewrite (LookForGarbage). If it is still there, it was no garbage.
    const bool has_grown = BytesAbove(facts.kv.blob_file_size, blob_bytes_in_use_) >=
                           std::max(kBlobGrowthMebibytes * options_.mebibyte, blob_bytes_in_use_);
    LogEvent(EventKind::kStorage, LogLevel::kInfo, "{} pieces={} disk_bytes={}..{} seconds={:.3f}",
             rewrite_->is_requested() ? "defragmented"
             : has_grown ? "merged the tables, as is routine when the large values have doubled"
                         : "freed the space of deleted data",
             rewrite_->pieces(), bytes_before_, facts.measure_disk(),
             std::chrono::duration<double>(took).count());
    blob_bytes_in_use_ = facts.kv.blob_file_size;
    failure_.reset();
  } else {
    LogWarning("the space of deleted data was not freed: {}", status.message());
    failure_ = {situation_, facts.free_bytes, facts.now};
    due_at_ = facts.now;
  }
  if (rewrite_->is_requested()) {
    orders->answer = status;
  } else {
    rewrites_rest_until_ =
        facts.now + std::max<Time::duration>(kRewriteRestMin, kRestFactor * took);
  }
  rewrite_.reset();
  gathers_markers_until_.reset();
  LookForLongCompaction(facts);  // The next one may have begun meanwhile.
}

// RocksDB's own merges stay on, and take over whenever these are left out or fall behind.
std::optional<MergeJob> MergePlanner::NextTierJob(const MergeFacts& facts) {
  if (facts.is_damaged || facts.now < rests_until_[MergeJob::kMain]) {
    tier_bytes_ = 0;
    return std::nullopt;
  }
  if (is_running_[MergeJob::kJoin] || facts.now < rests_until_[MergeJob::kJoin])
    return std::nullopt;
  const rocksdb::LevelMetaData& level0 = facts.kv.levels.front();
  const rocksdb::LevelMetaData& last = facts.kv.levels.back();
  TierSizes sizes{.middle_bytes = facts.kv.size - level0.size - last.size,
                  .last_bytes = last.size,
                  .blob_bytes = facts.kv.blob_file_size,
                  .memtable_bytes = facts.memtable_bytes,
                  .spare_bytes = BytesAbove(facts.free_bytes, options_.reserve_bytes)};
  for (const auto& table : level0.files) {
    if (table.being_compacted || std::ranges::count(merged_, table.name) > 0) break;
    sizes.level0.push_back(table.size);
  }
  TierPlan plan = merged_.empty() ? PlanTiers(sizes) : PlanJoin(sizes);
  if (merged_.empty()) tier_bytes_ = plan.level0_bytes_max;
  if (plan.action == TierPlan::Action::kWait && is_quiet_) {
    // Tables from before the start are left alone, so that a bad sector in one can't end every start.
    // Nor is a write in slices torn apart, of whose tables only one has the applied record.
    const auto is_new_flush = [this](const rocksdb::SstFileMetaData& table) {
      return table.largest_seqno > first_sequence_ && table.smallestkey.starts_with(kAppliedKind);
    };
    const auto flushes =
        std::ranges::find_if_not(level0.files, is_new_flush) - level0.files.begin();
    sizes.level0.resize(std::min(sizes.level0.size(), static_cast<size_t>(flushes)));
    plan = PlanJoinForReads(sizes);
  }
  if (plan.action == TierPlan::Action::kWait) return std::nullopt;
  if (plan.action == TierPlan::Action::kJoin) {
    MergeJob job{.lane = MergeJob::kJoin, .keep_free_bytes = options_.reserve_bytes};
    for (size_t i = 0; i < plan.count; ++i) job.tables.push_back(level0.files[plan.first + i].name);
    return job;
  }
  std::optional<MergeJob> job = MergeOfAllTables(options_, facts);
  if (!job) return std::nullopt;
  merged_ = job->tables;
  // Step cancels the job if the disk runs short of space, or if somebody asks for a defragmentation.
  job->freed_bytes_per_second = kFreedMebibytesPerSecond * options_.mebibyte;
  return job;
}

std::optional<MergeJob> MergePlanner::NextLogJob(const MergeFacts& facts) {
  constexpr size_t kSmallTablesMax = 16;
  if (is_running_[MergeJob::kLog] || facts.now < rests_until_[MergeJob::kLog]) return std::nullopt;
  MergeJob job{.lane = MergeJob::kLog};
  // RocksDB would drop deleted entries only once eight tables have gathered. Those that stay are copied.
  const bool is_wanted = log_tidyings_ != facts.log_tidyings ||
                         (log_retry_bytes_ && facts.free_bytes >= *log_retry_bytes_);
  if (is_wanted && facts.measure_log() <= facts.free_bytes / 2) {
    log_tidyings_ = facts.log_tidyings;
    log_retry_bytes_.reset();
    job.kind = MergeJob::Kind::kRange;
    job.last_key = facts.log_start;
    return job;
  }
  // Each start and each flush leaves a table, and RocksDB never merges tables that don't overlap.
  for (const rocksdb::LevelMetaData& level : facts.log.levels) {
    job.level = level.level;
    job.tables.clear();
    for (const auto& table : level.files) {
      job.tables.push_back(table.name);
      if (level.level == 0 || table.being_compacted || table.size >= options_.mebibyte)
        job.tables.clear();
      if (job.tables.size() == kSmallTablesMax) return job;
    }
  }
  return std::nullopt;
}

MergeSettings MergePlanner::ChooseSettings(const MergeFacts& facts) {
  const rocksdb::LevelMetaData& level0 = facts.kv.levels.front();
  // Without a pause, RocksDB would try the stopped merge again and again.
  if (stopped_bytes_ == 0 && facts.stopped_merge_bytes != 0) {
    stopped_bytes_ = facts.stopped_merge_bytes;
    level0_bytes_at_stop_ = level0.size;
    LogEvent(EventKind::kStorage, LogLevel::kWarning,
             "pausing merges of tables until the disk has room, free_bytes_needed={}",
             options_.reserve_bytes + stopped_bytes_);
  } else if (stopped_bytes_ != 0) {
    const uint64_t needed =
        std::min(facts.kv.size, stopped_bytes_ + BytesAbove(level0.size, level0_bytes_at_stop_));
    if (!facts.is_merge_pending || facts.free_bytes >= options_.reserve_bytes + needed) {
      stopped_bytes_ = 0;
      LogEvent(EventKind::kStorage, LogLevel::kInfo, "resuming merges of tables");
    }
  }
  const bool is_paused = stopped_bytes_ != 0 || (rewrite_ && rewrite_->needs_all_room());
  // A stall would also stop the deletes that could make room. So there is none until merges have caught up.
  may_stall_writes_ = !is_paused && (may_stall_writes_ || level0.files.size() < kLevel0SlowsWrites);

  // A merge may take half of the free space. Smaller merges write more in total, so they grow again, but
  // only once there is clearly room.
  const uint64_t file_bytes = kKvFileMebibytes * options_.mebibyte;
  const uint64_t merge_bytes = 25 * file_bytes;
  const auto halvings_for = [merge_bytes](uint64_t room) {
    constexpr int kHalvingsMax = 6;
    int halvings = 0;
    while (halvings < kHalvingsMax && merge_bytes >> halvings > room) ++halvings;
    return halvings;
  };
  const int halvings =
      std::clamp(halvings_, halvings_for(facts.free_bytes / 2), halvings_for(facts.free_bytes / 3));
  if (std::exchange(halvings_, halvings) != halvings) {
    LogInfo("sizing merges for the free space, free_bytes={} share=1/{}", facts.free_bytes,
            1 << halvings);
  }
  const auto halved = [halvings](uint64_t usual, uint64_t least) {
    return std::min(usual, std::max(usual >> halvings, least));
  };
  // With smaller files than this, a large store would have too many of them.
  const uint64_t least = 8 * options_.mebibyte;
  const uint64_t tier_bytes = halvings == 0 ? tier_bytes_ : 0;
  // RocksDB merges level 0 once it exceeds `level_base_bytes`. It takes tables with many markers to be
  // several times as large as they are.
  const uint64_t level0_bytes =
      gathers_markers_until_ ? 8 * kOneMergeMebibytesMax * options_.mebibyte : tier_bytes;
  return {.is_paused = is_paused,
          .may_stall_writes = may_stall_writes_,
          // Deletions are written into the reserve, and must leave room there for merging them.
          .compresses_all = facts.is_disk_full,
          .level0_trigger = halved(tier_bytes > 0 ? kTierLevel0Trigger : kLevel0Trigger, 2),
          .level_base_bytes =
              halved(std::max(kLevelBaseMemtables * facts.memtable_bytes, level0_bytes), least),
          .merge_bytes = halved(merge_bytes, least),
          .file_bytes = std::min(halved(file_bytes, least), TableBytesMax(options_, facts))};
}

}  // namespace raftkv::store
