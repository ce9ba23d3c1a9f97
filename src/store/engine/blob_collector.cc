#include "store/engine/blob_collector.h"

#include <algorithm>
#include <map>

#include "common/log.h"

namespace raftkv::store {
namespace {

uint64_t BytesOfReferringTables(const rocksdb::ColumnFamilyMetaData& kv) {
  uint64_t bytes = 0;
  for (const rocksdb::LevelMetaData& level : kv.levels) {
    for (const rocksdb::SstFileMetaData& table : level.files) {
      if (table.oldest_blob_file_number != 0) bytes += table.size;
    }
  }
  return bytes;
}

rocksdb::ColumnFamilyMetaData MetadataOf(Engine* engine, const FamilyHandle& kv) {
  rocksdb::ColumnFamilyMetaData metadata;
  engine->db()->GetColumnFamilyMetaData(kv.get(), &metadata);
  return metadata;
}

// Returns the number of the newest blob file that is worth emptying together with all older ones,
// or 0. At least `garbage_share` of their bytes must be garbage. The tables that refer to them have
// to be rewritten, so the garbage must also be that share of their size.
uint64_t LastFileToEmpty(const rocksdb::ColumnFamilyMetaData& kv, double garbage_share) {
  std::map<uint64_t, uint64_t> tables;  // by the oldest blob file that they refer to: bytes
  for (const rocksdb::LevelMetaData& level : kv.levels) {
    for (const rocksdb::SstFileMetaData& table : level.files) {
      tables[table.oldest_blob_file_number] += table.size;
    }
  }
  uint64_t chosen = 0;
  uint64_t garbage_bytes = 0;
  uint64_t blob_bytes = 0;
  uint64_t table_bytes = 0;
  auto table = tables.upper_bound(0);  // 0: refers to none
  for (const rocksdb::BlobMetaData& file : kv.blob_files) {
    garbage_bytes += file.garbage_blob_bytes;
    blob_bytes += file.total_blob_bytes;
    for (; table != tables.end() && table->first <= file.blob_file_number; ++table) {
      table_bytes += table->second;
    }
    const double worth = garbage_share * static_cast<double>(std::max(blob_bytes, table_bytes));
    if (file.garbage_blob_bytes > 0 && static_cast<double>(garbage_bytes) >= worth) {
      chosen = file.blob_file_number;
    }
  }
  return chosen;
}

// Returns the number of the newest blob file that must be emptied together with all older ones to
// meet BlobCollectorOptions::garbage_share_max, or 0.
uint64_t LastFileOverLimit(const rocksdb::ColumnFamilyMetaData& kv, double garbage_share_max) {
  uint64_t garbage_bytes = 0;
  uint64_t blob_bytes = 0;
  for (const rocksdb::BlobMetaData& file : kv.blob_files) {
    garbage_bytes += file.garbage_blob_bytes;
    blob_bytes += file.total_blob_bytes;
  }
  const uint64_t table_bytes = BytesOfReferringTables(kv);
  const auto exceeds = [&](double share) {
    return static_cast<double>(garbage_bytes) >
           share * static_cast<double>(std::max(blob_bytes, table_bytes));
  };
  if (!exceeds(garbage_share_max)) return 0;
  for (const rocksdb::BlobMetaData& file : kv.blob_files) {
    garbage_bytes -= file.garbage_blob_bytes;
    blob_bytes -= file.garbage_blob_bytes;
    if (!exceeds(garbage_share_max * 0.8)) return file.blob_file_number;
  }
  return 0;
}

// Returns the free bytes of the disk, or plenty if the disk does not say. RocksDB deletes a merge's
// old files after the merge has returned, so this waits a moment if fewer than `needed` are free.
uint64_t WaitForFreeBytes(Engine* engine, uint64_t needed) {
  constexpr int kLooksMax = 20;
  constexpr int kPauseMicroseconds = 50'000;
  rocksdb::Env* const env = engine->db()->GetEnv();
  uint64_t free_bytes = 0;
  for (int looks = 1;; ++looks) {
    if (!env->GetFreeSpace(engine->db()->GetName(), &free_bytes).ok()) return UINT64_MAX;
    if (free_bytes >= needed || looks == kLooksMax) return free_bytes;
    env->SleepForMicroseconds(kPauseMicroseconds);
  }
}

}  // namespace

BlobCollector::BlobCollector(Engine* engine, const BlobCollectorOptions& options)
    : engine_(engine), options_(options) {}

uint64_t BlobCollector::BlobBytes(const FamilyHandle& kv) const {
  return engine_->IntProperty(kv.get(), "rocksdb.live-blob-file-size");
}

bool BlobCollector::IsDue() {
  const FamilyHandle kv = engine_->kv();
  const uint64_t bytes = BlobBytes(kv);
  if (kv->GetName() != family_) {
    // What is garbage without being known to be counts as in use until the files have doubled.
    family_ = kv->GetName();
    collected_ = bytes - std::min(bytes, engine_->IntProperty(
                                             kv.get(), "rocksdb.live-blob-file-garbage-size"));
  }
  collected_ = std::min(collected_, bytes);
  const uint64_t growth = bytes - collected_;
  if (growth < std::max(options_.growth_min, collected_)) return false;
  return growth >= collected_ + BytesOfReferringTables(MetadataOf(engine_, kv));
}

Status BlobCollector::Collect(double garbage_share, std::atomic<bool>* canceled) {
  // RocksDB moves a table that overlaps nothing to the next level without reading it, so a step
  // may leave its files. The next one then finds the table where it is rewritten.
  constexpr int kIdleStepsMax = 2;
  const FamilyHandle kv = engine_->kv();
  const uint64_t before = BlobBytes(kv);
  rocksdb::ColumnFamilyMetaData metadata = MetadataOf(engine_, kv);
  const uint64_t last = std::max(LastFileToEmpty(metadata, garbage_share),
                                 LastFileOverLimit(metadata, options_.garbage_share_max));
  const auto oldest = [&metadata] {
    return metadata.blob_files.empty() ? UINT64_MAX : metadata.blob_files.front().blob_file_number;
  };
  for (int idle_steps = 0; oldest() <= last && idle_steps < kIdleStepsMax;) {
    RAFTKV_ASSIGN_OR_RETURN(const size_t files, FilesThatFit(metadata, last));
    RAFTKV_RETURN_IF_ERROR(Move(kv, metadata, files, canceled));
    if (*canceled || engine_->kv() != kv) return Status::Ok();
    const uint64_t oldest_before = oldest();
    metadata = MetadataOf(engine_, kv);
    idle_steps = oldest() == oldest_before ? idle_steps + 1 : 0;
  }
  family_ = kv->GetName();
  collected_ = BlobBytes(kv);
  if (oldest() <= last) return {Code::kInternal, "RocksDB did not empty the oldest blob file"};
  if (last != 0) LogInfo("collected large values, blob_bytes={}..{}", before, collected_);
  return Status::Ok();
}

StatusOr<size_t> BlobCollector::FilesThatFit(const rocksdb::ColumnFamilyMetaData& kv,
                                             uint64_t last) const {
  const auto in_use = [](const rocksdb::BlobMetaData& file) {
    return file.total_blob_bytes - std::min(file.total_blob_bytes, file.garbage_blob_bytes);
  };
  const uint64_t needed = options_.floor_bytes + in_use(kv.blob_files.front());
  const uint64_t free_bytes = WaitForFreeBytes(engine_, needed);
  if (free_bytes < needed) return ErrNoRoomToDefragment(needed - free_bytes);
  constexpr uint64_t kPlentyBytes = 256 << 20;
  const bool is_plenty = free_bytes - std::min(free_bytes, options_.reserve_bytes) >= kPlentyBytes;
  // Half, because tables are rewritten too, and clients go on writing.
  uint64_t room = (free_bytes - (is_plenty ? options_.reserve_bytes : options_.floor_bytes)) / 2;
  // Nothing is freed before a step ends, so take small ones. But each rewrites the tables too.
  room = std::min(room, std::max(kPlentyBytes, 4 * BytesOfReferringTables(kv)));
  size_t files = 1;
  for (uint64_t bytes = in_use(kv.blob_files.front()); files < kv.blob_files.size(); ++files) {
    bytes += in_use(kv.blob_files[files]);
    if (bytes > room || kv.blob_files[files].blob_file_number > last) break;
  }
  return files;
}

Status BlobCollector::Move(const FamilyHandle& kv, const rocksdb::ColumnFamilyMetaData& metadata,
                           size_t files, std::atomic<bool>* canceled) {
  // One range for all tables that refer to the files. With a range for each table, the same values
  // would be moved again and again.
  const uint64_t newest = metadata.blob_files[files - 1].blob_file_number;
  std::optional<std::string> from;
  std::string to;
  for (const rocksdb::LevelMetaData& level : metadata.levels) {
    for (const rocksdb::SstFileMetaData& table : level.files) {
      if (table.oldest_blob_file_number == 0 || table.oldest_blob_file_number > newest) continue;
      from = std::min(from.value_or(table.smallestkey), table.smallestkey);
      to = std::max(to, table.largestkey);
    }
  }
  if (!from) return Status::Ok();
  rocksdb::CompactRangeOptions options;
  options.exclusive_manual_compaction = false;
  options.canceled = canceled;
  options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
  options.blob_garbage_collection_policy = rocksdb::BlobGarbageCollectionPolicy::kForce;
  // RocksDB multiplies this by the number of files and rounds down. Files that a flush adds
  // meanwhile hardly change it.
  const size_t count = metadata.blob_files.size();
  options.blob_garbage_collection_age_cutoff =
      files == count ? 1.0 : (static_cast<double>(files) + 0.5) / static_cast<double>(count);
  const rocksdb::Slice first(*from);
  const rocksdb::Slice end(to);
  const rocksdb::Status status = engine_->db()->CompactRange(options, kv.get(), &first, &end);
  // A snapshot took the family's place, or the node stops.
  if (*canceled || status.IsColumnFamilyDropped()) return Status::Ok();
  return FromRocksDb(status, "collecting large values that are not in use");
}

Status ErrNoRoomToDefragment(uint64_t bytes_missing) {
  constexpr uint64_t kMebibyte = 1 << 20;
  return {Code::kResourceExhausted,
          "raftkv: the disk is too full to defragment, because data in use is copied before its "
          "old place is freed; free at least " +
              std::to_string(bytes_missing / kMebibyte + 1) +
              " MiB more, or delete and compact more keys, and try again"};
}

}  // namespace raftkv::store
