#include "store/merges/rewrite.h"

#include <algorithm>
#include <bit>
#include <ranges>
#include <utility>

#include "common/log.h"
#include "store/engine/engine_options.h"

namespace raftkv::store {
namespace {

using Tables = rocksdb::ColumnFamilyMetaData;
using Kind = MergeJob::Kind;

// RocksDB deletes a merge's old files after the merge has returned, so room may come a moment later.
constexpr auto kRetryPause = std::chrono::milliseconds(200);
constexpr int kTriesWithoutRoom = 8;
// How long a merge of all tables waits for RocksDB's own merges, which under load may never all end.
constexpr auto kWaitForTablesMax = std::chrono::seconds(20);

uint64_t FloorBytes(const MergeOptions& options) {
  return std::clamp(options.reserve_bytes / 4, 4 * options.mebibyte, 64 * options.mebibyte);
}

// Returns what the log and flushes need even on a full disk.
uint64_t LastBytes(const MergeOptions& options) {
  const uint64_t kept =
      std::clamp(options.reserve_bytes / 32, 4 * options.mebibyte, 8 * options.mebibyte);
  return std::min(kept, options.reserve_bytes / 4);
}

Status ErrTooFull(uint64_t bytes_missing, const MergeOptions& options) {
  return {Code::kResourceExhausted,
          "raftkv: the disk is too full to defragment, because data in use is copied before its "
          "old place is freed; free at least " +
              std::to_string(bytes_missing / options.mebibyte + 1) +
              " MiB more, or delete and compact more keys, and try again"};
}

// A compaction may take a quarter of the reserve, or of what is left of it.
uint64_t BytesLeftByCompaction(uint64_t reserve_bytes) { return reserve_bytes - reserve_bytes / 4; }

auto AllTables(const Tables& kv) {
  return kv.levels | std::views::transform(&rocksdb::LevelMetaData::files) | std::views::join;
}

// Returns the next level below `level` that has tables, or else the last one.
const rocksdb::LevelMetaData& LevelBelow(const Tables& kv, int level) {
  return *std::find_if(kv.levels.begin() + level + 1, kv.levels.end() - 1,
                       [](const rocksdb::LevelMetaData& below) { return !below.files.empty(); });
}

// Returns where to cut `table`, so that each part overlaps at most `bytes_max` of the level below, or
// only one of its tables.
std::vector<std::string> CutsOf(const rocksdb::SstFileMetaData& table,
                                const rocksdb::LevelMetaData& below, uint64_t bytes_max) {
  std::vector<std::string> cuts;
  const std::string* last_key = nullptr;
  uint64_t bytes = 0;
  for (const auto& other : below.files) {
    if (other.largestkey < table.smallestkey || table.largestkey < other.smallestkey) continue;
    if (last_key != nullptr && bytes + other.size > bytes_max) {
      cuts.push_back(*last_key);
      bytes = 0;
    }
    bytes += other.size;
    last_key = &other.largestkey;
  }
  return cuts;
}

// Returns the number of the newest blob file that is worth emptying together with all older ones, or
// 0. At least `share` of their bytes must be garbage, and of the tables that refer to them, which are
// rewritten too. Beyond kGarbageShareMax in all, files are emptied whatever that costs.
uint64_t LastFileToEmpty(const Tables& kv, double share) {
  const auto exceeds = [](uint64_t garbage, double limit, uint64_t blobs, uint64_t tables) {
    return garbage > 0 &&
           static_cast<double>(garbage) >= limit * static_cast<double>(std::max(blobs, tables));
  };
  std::map<uint64_t, uint64_t> tables;  // by the oldest blob file that they refer to: bytes
  for (const auto& table : AllTables(kv)) tables[table.oldest_blob_file_number] += table.size;
  uint64_t chosen = 0;
  uint64_t garbage = 0;
  uint64_t blobs = 0;
  uint64_t table_bytes = 0;
  for (const rocksdb::BlobMetaData& file : kv.blob_files) {
    garbage += file.garbage_blob_bytes;
    blobs += file.total_blob_bytes;
    table_bytes += tables[file.blob_file_number];
    if (file.garbage_blob_bytes > 0 && exceeds(garbage, share, blobs, table_bytes))
      chosen = file.blob_file_number;
  }
  if (!exceeds(garbage, kGarbageShareMax, blobs, table_bytes)) return chosen;
  for (const rocksdb::BlobMetaData& file : kv.blob_files) {
    garbage -= file.garbage_blob_bytes;
    blobs -= file.garbage_blob_bytes;
    if (!exceeds(garbage, 0.8 * kGarbageShareMax, blobs, table_bytes))
      return std::max(chosen, file.blob_file_number);
  }
  return chosen;
}

}  // namespace

uint64_t BytesOfReferringTables(const Tables& kv) {
  uint64_t bytes = 0;
  for (const auto& table : AllTables(kv))
    bytes += table.oldest_blob_file_number != 0 ? table.size : 0;
  return bytes;
}

// The disk may fill up at any time, and then the reserve must hold the copy of a table. But a large
// store must not have too many tables.
uint64_t TableBytesMax(const MergeOptions& options, const MergeFacts& facts) {
  const uint64_t usual = kKvFileMebibytes * options.mebibyte;
  if (options.reserve_bytes == 0) return usual;
  const uint64_t least = std::bit_floor((facts.kv.size + facts.kv.blob_file_size) / 512);
  return std::clamp(std::max(options.reserve_bytes / 4, least), usual / 8, usual);
}

std::optional<MergeJob> MergeOfAllTables(const MergeOptions& options, const MergeFacts& facts) {
  MergeJob job{.level = facts.kv.levels.back().level,
               .table_bytes_max = TableBytesMax(options, facts),
               .keep_free_bytes = options.reserve_bytes};
  for (const auto& table : AllTables(facts.kv)) {
    if (table.being_compacted) return std::nullopt;
    job.tables.push_back(table.name);
  }
  if (job.tables.empty()) return std::nullopt;
  return job;
}

// Just above the alarm, an unchecked compaction would still write a table that is too large to copy.
// It can fill a memtable between two steps of the planner, however small the reserve is.
bool IsCompactionLimited(const MergeOptions& options, const MergeFacts& facts) {
  constexpr uint64_t kMemtables = 4;  // room to flush two, and to copy their tables
  const uint64_t margin = std::max(options.reserve_bytes, kMemtables * facts.memtable_bytes);
  const bool is_near_alarm =
      options.reserve_bytes > 0 && BytesAbove(facts.free_bytes, options.reserve_bytes) < margin;
  return !facts.is_damaged && (facts.is_disk_full || is_near_alarm);
}

uint64_t MarkerBytesPerFlush(const MergeOptions& options, const MergeFacts& facts) {
  // A memtable grows in blocks, and RocksDB counts the last one as full.
  const uint64_t block_bytes = std::min<uint64_t>(facts.memtable_bytes / 8, 1 << 20);
  return block_bytes + std::max(facts.free_bytes / 8, options.mebibyte);
}

bool HasNoRoomForMarkers(const MergeOptions& options, const MergeFacts& facts) {
  return facts.free_bytes < LastBytes(options);
}

Rewrite::Rewrite(const MergeOptions& options, const MergeFacts& facts, bool resumes)
    : options_(options),
      family_(facts.kv.name),
      is_requested_(facts.is_requested),
      is_thorough_(facts.is_requested || facts.is_disk_full),
      compact_revision_(facts.compact_revision) {
  AwaitCompaction(facts);
  // If the compaction could take another quarter of the free space after each interruption, no room
  // would be left to free anything.
  if (resumes) early_pass_below_ = BytesLeftByCompaction(options_.reserve_bytes);
}

void Rewrite::AwaitCompaction(const MergeFacts& facts) {
  phase_ = Phase::kCompaction;
  early_pass_below_ = BytesLeftByCompaction(std::min(options_.reserve_bytes, facts.free_bytes));
}

bool Rewrite::IsEarlyPassDue(const MergeFacts& facts) const {
  if (facts.free_bytes < early_pass_below_ || HasNoRoomForMarkers(options_, facts)) return true;
  if (!IsCompactionLimited(options_, facts) || facts.compacted_to == passed_to_) return false;
  // A table from before the compaction was limited can be large, and must be copied while it still fits.
  const uint64_t flush_bytes = MarkerBytesPerFlush(options_, facts);
  const uint64_t room = BytesAbove(facts.free_bytes, FloorBytes(options_) + 2 * flush_bytes);
  return std::ranges::any_of(facts.kv.levels.front().files, [&](const auto& table) {
    return table.smallest_seqno > passed_sequence_ &&
           table.size > std::max(room, flush_bytes * 3 / 2);
  });
}

void Rewrite::BeginPass(const MergeFacts& facts) {
  phase_ = Phase::kFlush;
  is_early_pass_ = facts.compacted_to < compact_revision_;
  passed_to_ = facts.compacted_to;
  passed_sequence_ = facts.sequence;
  is_thorough_ = is_thorough_ || facts.is_disk_full;
  small_steps_up_to_.reset();
  tries_ = 0;
  if (is_early_pass_)
    LogInfo("holding the compaction to free space, free_bytes={}", facts.free_bytes);
}

// If an early pass lacked room, the next one may not, because less data is in use by then.
void Rewrite::EndPass(Status status, const MergeFacts& facts) {
  if (is_early_pass_ && !HasNoRoomForMarkers(options_, facts)) return AwaitCompaction(facts);
  if (is_early_pass_ && status.ok()) status = ErrTooFull(FloorBytes(options_), options_);
  result_ = std::move(status);
}

// This also holds a compaction that has begun during the pass.
bool Rewrite::HoldsCompaction(const MergeFacts& facts) const {
  if (phase_ == Phase::kCompaction) return false;
  return is_early_pass_ || facts.free_bytes < BytesLeftByCompaction(options_.reserve_bytes);
}

std::optional<MergeJob> Rewrite::Next(const MergeFacts& facts, bool tries_one_piece) {
  // A snapshot that has replaced the state has freed all of the old one.
  if (facts.kv.name != family_) result_ = Status::Ok();
  if (result_ || facts.now < retry_at_) return std::nullopt;
  if (phase_ == Phase::kCompaction) {
    // A compaction is answered before the old versions are deleted.
    if (facts.compacted_to < compact_revision_ && !IsEarlyPassDue(facts)) {
      if (facts.unflushed_bytes < MarkerBytesPerFlush(options_, facts)) return std::nullopt;
      return MergeJob{.kind = Kind::kFlush};
    }
    BeginPass(facts);
  }
  std::optional<MergeJob> job;
  if (phase_ == Phase::kSmallSteps) {
    job = NextSmallStep(facts);
    if (!job) phase_ = Phase::kFlush;
  }
  if (phase_ == Phase::kFlush) {
    flushed_revision_ = facts.revision;
    job = {.kind = Kind::kFlush};
  }
  if (phase_ == Phase::kPieces && pieces_ == 0 && tries_one_piece) {
    job = MergeOfAllTables(options_, facts);
    if (job) {
      phase_ = Phase::kAllTables;
      ++pieces_;
      return job;
    }
    if (facts.now < next_piece_at_ + kWaitForTablesMax) return std::nullopt;
  }
  if (phase_ == Phase::kPieces && (facts.now >= next_piece_at_ || facts.is_disk_full)) {
    if (next_key_) {
      job = NextPiece(facts);
    } else {
      // At a half, freeing a byte costs at most one written byte.
      last_blob_file_ = LastFileToEmpty(facts.kv, is_thorough_ ? 0.02 : 0.5);
      blob_bytes_before_ = facts.kv.blob_file_size;
      phase_ = Phase::kBlobs;
    }
  }
  if (phase_ == Phase::kBlobs) job = NextBlobs(facts);
  if (job) job->keep_free_bytes = floor_bytes_;
  return job;
}

void Rewrite::OnDone(const MergeResult& result, const MergeFacts& facts) {
  constexpr int kTriesWhileBusy = 3000;
  const Code code = result.status().code();
  waits_ = code == Code::kUnavailable ? waits_ + 1 : 0;
  if (phase_ == Phase::kAllTables) {
    // If RocksDB has taken a table or the room is gone, the usual pieces do the work.
    if (code == Code::kUnavailable || code == Code::kResourceExhausted) return BeginPieces(facts);
    // Otherwise this was the last piece, and its result is handled as any piece's.
    phase_ = Phase::kPieces;
    next_key_.reset();
    if (!unmerged_.empty()) PauseFor(facts.kv.levels.back().size);
  }
  if (code == Code::kResourceExhausted) return OnNoRoom(FloorBytes(options_), facts);
  if (code == Code::kUnavailable && needs_all_room() && waits_ < kTriesWhileBusy) {
    retry_at_ = facts.now + kRetryPause;  // a merge from before the pause still runs
  } else if (!result.ok()) {
    result_ = result.status();
  } else if (phase_ == Phase::kBlobs && !facts.kv.blob_files.empty() &&
             facts.kv.blob_files.front().blob_file_number == oldest_blob_file_) {
    // RocksDB moves a table that overlaps nothing to the next level without reading it, so a job may
    // leave its files. The next one then finds the table where it is rewritten.
    if (++tries_ > kTriesWithoutRoom)
      result_ = {Code::kInternal, "RocksDB did not empty the oldest blob file"};
  } else {
    tries_ = 0;
    may_split_ = !std::exchange(is_splitting_, false) || *result > 1;
    if (phase_ == Phase::kFlush) BeginPieces(facts);
  }
}

void Rewrite::OnNoRoom(uint64_t bytes_missing, const MergeFacts& facts) {
  retry_at_ = facts.now + kRetryPause;
  // Only a merge can end the alarm, so keep less space free for the log before giving up.
  if (phase_ == Phase::kSmallSteps && facts.is_disk_full && tries_ >= kTriesWithoutRoom / 2) {
    const uint64_t lowest = std::max(LastBytes(options_), 4 * options_.mebibyte);
    floor_bytes_ = std::min(floor_bytes_, std::max(floor_bytes_ / 2, lowest));
  }
  const bool may_merge_all = phase_ == Phase::kSmallSteps && facts.is_disk_full;
  if (phase_ != Phase::kPieces && ++tries_ < kTriesWithoutRoom + (may_merge_all ? 1 : 0)) return;
  if (!small_steps_up_to_ && facts.kv.size > facts.kv.levels.back().size) {
    LogInfo("merging tables in small steps, because the disk has little room");
    // Tables that hold only later writes stay where they are. Otherwise this might never end.
    small_steps_up_to_ = facts.sequence;
    phase_ = Phase::kSmallSteps;
    tries_ = 0;
    return;
  }
  EndPass(ErrTooFull(bytes_missing, options_), facts);
}

void Rewrite::BeginPieces(const MergeFacts& facts) {
  phase_ = Phase::kPieces;
  floor_bytes_ = std::min(FloorBytes(options_), facts.free_bytes / 2 + 1);
  next_key_ = "";
  next_piece_at_ = facts.now;
  unmerged_.clear();
  // Under load, each piece merges level 0 anew, which delays the collection of large values by minutes.
  // Where those are most of the data, the tables are few enough to be merged at once.
  if (!is_thorough_ && facts.kv.size <= std::min(facts.kv.blob_file_size / 8, facts.free_bytes / 4))
    return;
  for (const rocksdb::LevelMetaData& level : facts.kv.levels) {
    if (level.level == 0 || level.files.empty()) continue;
    unmerged_.clear();
    for (const auto& table : level.files) unmerged_[table.largestkey] = table.size;
  }
}

// A piece ends where a table of the lowest level ends, so that little room is needed at a time.
MergeJob Rewrite::NextPiece(const MergeFacts& facts) {
  // Each piece also merges the writes since the previous one. These are spread over all keys, so RocksDB
  // rewrites up to 1.6 GiB of other tables with them. Only a large piece is worth that.
  const bool is_under_load = facts.revision != flushed_revision_ && !facts.is_disk_full;
  const uint64_t piece_bytes =
      is_under_load ? std::min(4096 * options_.mebibyte, facts.free_bytes / 4) : 0;
  MergeJob job{.kind = Kind::kRange, .first_key = *next_key_, .rewrites_last_level = is_thorough_};
  next_key_.reset();
  uint64_t bytes = 0;
  while (!unmerged_.empty() && !next_key_) {
    const auto table = unmerged_.extract(unmerged_.begin());
    bytes += table.mapped();
    if (bytes < piece_bytes) continue;
    job.last_key = table.key();
    next_key_ = job.last_key + '\0';  // the next piece leaves this one's tables alone
  }
  PauseFor(bytes);
  ++pieces_;
  return job;
}

void Rewrite::PauseFor(uint64_t merged_bytes) {
  if (options_.rate_bytes > 0)
    next_piece_at_ += std::chrono::milliseconds(merged_bytes * 1000 / options_.rate_bytes);
}

// A single value in use keeps its whole blob file. So those of the oldest files are moved, in steps that
// fit on the disk, each of which frees room for the next.
std::optional<MergeJob> Rewrite::NextBlobs(const MergeFacts& facts) {
  const std::vector<rocksdb::BlobMetaData>& files = facts.kv.blob_files;
  if (files.empty() || files.front().blob_file_number > last_blob_file_) {
    if (last_blob_file_ != 0) {
      LogInfo("collected large values, blob_bytes={}..{}", blob_bytes_before_,
              facts.kv.blob_file_size);
    }
    EndPass(Status::Ok(), facts);
    return std::nullopt;
  }
  const auto in_use = [&](size_t i) {
    return BytesAbove(files[i].total_blob_bytes, files[i].garbage_blob_bytes);
  };
  if (const uint64_t missing = BytesAbove(floor_bytes_ + in_use(0), facts.free_bytes)) {
    OnNoRoom(missing, facts);
    return std::nullopt;
  }
  // With plenty of room, stay out of the reserve, so as not to raise the alarm.
  const uint64_t plenty = 256 * options_.mebibyte;
  const bool is_plenty = BytesAbove(facts.free_bytes, options_.reserve_bytes) >= plenty;
  // Half, because tables are rewritten too, and clients go on writing.
  uint64_t room = (facts.free_bytes - (is_plenty ? options_.reserve_bytes : floor_bytes_)) / 2;
  // Nothing is freed before a step ends, so take small ones. But each rewrites the tables too.
  room = std::min(room, std::max(plenty, 4 * BytesOfReferringTables(facts.kv)));
  size_t count = 1;
  for (uint64_t bytes = in_use(0); count < files.size(); ++count) {
    bytes += in_use(count);
    if (bytes > room || files[count].blob_file_number > last_blob_file_) break;
  }
  oldest_blob_file_ = files.front().blob_file_number;
  // RocksDB multiplies the share by the number of files, and rounds down.
  const double share = (static_cast<double>(count) + 0.5) / static_cast<double>(files.size());
  MergeJob job{
      .kind = Kind::kRange, .rewrites_last_level = true, .blob_share = std::min(share, 1.0)};
  // With a range for each table, the same values would be moved again and again.
  for (const auto& table : AllTables(facts.kv)) {
    const uint64_t oldest = table.oldest_blob_file_number;
    if (oldest == 0 || oldest > files[count - 1].blob_file_number) continue;
    if (job.first_key.empty() || table.smallestkey < job.first_key)
      job.first_key = table.smallestkey;
    job.last_key = std::max(job.last_key, table.largestkey);
  }
  return job;
}

// RocksDB merges all tables of level 0 at once, together with the level below. If merges fell behind
// while the disk filled up, that is most of the data. Here, a few tables at a time move to an empty level,
// and from there down one by one. The upper levels come first, so that the last is rewritten once.
std::optional<MergeJob> Rewrite::NextSmallStep(const MergeFacts& facts) {
  const Tables& kv = facts.kv;
  // Half of the room, because the log and flushes go on writing.
  const uint64_t step_bytes = std::clamp(BytesAbove(facts.free_bytes, floor_bytes_) / 2,
                                         options_.mebibyte / 4, 256 * options_.mebibyte);
  MergeJob job{.level = LevelBelow(kv, 0).level - 1, .table_bytes_max = step_bytes / 4};
  // A flush can leave a table that is too large to copy. A merge of all tables writes only the data in
  // use, so it may still fit.
  if (tries_ == kTriesWithoutRoom) {
    for (const auto& table : AllTables(kv)) job.tables.push_back(table.name);
    job.level = kv.levels.back().level;
    is_splitting_ = false;
    if (!job.tables.empty()) return job;
  }
  uint64_t bytes = 0;
  for (const auto& oldest : kv.levels.front().files | std::views::reverse) {
    bytes += oldest.size;
    const bool is_enough = bytes > step_bytes && !job.tables.empty();
    if (job.level == 0 || oldest.smallest_seqno > small_steps_up_to_ || is_enough) break;
    job.tables.push_back(oldest.name);
  }
  if (!job.tables.empty()) return job;
  for (auto level = kv.levels.begin() + 1; level != kv.levels.end() - 1; ++level) {
    for (const auto& table : level->files) {
      if (table.smallest_seqno > small_steps_up_to_) continue;
      const rocksdb::LevelMetaData& below = LevelBelow(kv, level->level);
      // A table that overlaps too much is first split within its level.
      if (may_split_) job.cuts = CutsOf(table, below, BytesAbove(step_bytes, table.size));
      is_splitting_ = !job.cuts.empty();
      job.tables = {table.name};
      job.level = is_splitting_ ? level->level : below.level;
      return job;
    }
  }
  return std::nullopt;
}

}  // namespace raftkv::store
