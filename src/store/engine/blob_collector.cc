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

// Returns how many of the oldest blob files are worth emptying, by moving their values in use to a
// new file. At least half of their bytes must be garbage, and the garbage must be no smaller than
// the tables that refer to them, which have to be rewritten.
size_t BlobFilesToMove(const rocksdb::ColumnFamilyMetaData& kv) {
  std::map<uint64_t, uint64_t> tables;  // by the oldest blob file that they refer to: bytes
  for (const rocksdb::LevelMetaData& level : kv.levels) {
    for (const rocksdb::SstFileMetaData& table : level.files) {
      tables[table.oldest_blob_file_number] += table.size;
    }
  }
  size_t chosen = 0;
  size_t files = 0;
  uint64_t garbage_bytes = 0;
  uint64_t blob_bytes = 0;
  uint64_t table_bytes = 0;
  auto table = tables.upper_bound(0);  // 0: refers to none
  for (const rocksdb::BlobMetaData& file : kv.blob_files) {
    ++files;
    garbage_bytes += file.garbage_blob_bytes;
    blob_bytes += file.total_blob_bytes;
    for (; table != tables.end() && table->first <= file.blob_file_number; ++table) {
      table_bytes += table->second;
    }
    const uint64_t worth = std::max({uint64_t{1}, blob_bytes - blob_bytes / 2, table_bytes});
    if (garbage_bytes >= worth) chosen = files;
  }
  return chosen;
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

Status BlobCollector::Collect(std::atomic<bool>* canceled) {
  const FamilyHandle kv = engine_->kv();
  const uint64_t before = BlobBytes(kv);
  RAFTKV_RETURN_IF_ERROR(Compact(kv, SIZE_MAX, /*move=*/false, canceled));
  const size_t files = BlobFilesToMove(MetadataOf(engine_, kv));
  if (files > 0) RAFTKV_RETURN_IF_ERROR(Compact(kv, files, /*move=*/true, canceled));
  if (*canceled) return Status::Ok();
  collected_ = BlobBytes(kv);
  LogInfo("collected large values that are not in use, blob_bytes={}..{} moved_files={}", before,
          collected_, files);
  return Status::Ok();
}

Status BlobCollector::MoveAll(std::atomic<bool>* canceled) {
  const FamilyHandle kv = engine_->kv();
  uint64_t bytes = 0;
  uint64_t garbage_bytes = 0;
  for (const rocksdb::BlobMetaData& file : MetadataOf(engine_, kv).blob_files) {
    bytes += file.total_blob_bytes;
    garbage_bytes += file.garbage_blob_bytes;
  }
  if (garbage_bytes < bytes / 10 + 1) return Status::Ok();
  return Compact(kv, SIZE_MAX, /*move=*/true, canceled);
}

bool BlobCollector::HasSpaceToMove(const rocksdb::ColumnFamilyMetaData& kv, size_t files) const {
  // A disk that is full ends the node, and other replicas are as full at the same time.
  constexpr uint64_t kForWritesMeanwhile = 768 << 20;
  const uint64_t left_free = options_.reserve_bytes + kForWritesMeanwhile;
  uint64_t in_use = 0;
  for (size_t i = 0; i < files; ++i) {
    const rocksdb::BlobMetaData& file = kv.blob_files[i];
    in_use += file.total_blob_bytes - std::min(file.total_blob_bytes, file.garbage_blob_bytes);
  }
  uint64_t free_bytes = 0;
  const rocksdb::Status known =
      engine_->db()->GetEnv()->GetFreeSpace(engine_->db()->GetName(), &free_bytes);
  if (!known.ok() || free_bytes >= in_use + left_free) return true;
  LogWarning(
      "large values that are no longer in use stay on the disk, because moving the others needs {} "
      "bytes more than are free; make room",
      in_use + left_free - free_bytes);
  return false;
}

Status BlobCollector::Compact(const FamilyHandle& kv, size_t files, bool move,
                              std::atomic<bool>* canceled) {
  const rocksdb::ColumnFamilyMetaData metadata = MetadataOf(engine_, kv);
  const size_t count = metadata.blob_files.size();
  files = std::min(files, count);
  if (count == 0 || (move && !HasSpaceToMove(metadata, files))) return Status::Ok();
  rocksdb::CompactRangeOptions options;
  options.exclusive_manual_compaction = false;
  options.canceled = canceled;
  if (move) {
    options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
    options.blob_garbage_collection_policy = rocksdb::BlobGarbageCollectionPolicy::kForce;
    // RocksDB multiplies this by the number of files and rounds down. Files that a flush adds
    // meanwhile hardly change it.
    options.blob_garbage_collection_age_cutoff =
        files == count ? 1.0 : (static_cast<double>(files) + 0.5) / static_cast<double>(count);
  }
  // All keys at once: with a range for each table, the same values would be moved again and again.
  const rocksdb::Status status = engine_->db()->CompactRange(options, kv.get(), nullptr, nullptr);
  // A snapshot took the family's place, or the node stops.
  if (*canceled || status.IsColumnFamilyDropped()) return Status::Ok();
  return FromRocksDb(status, "collecting large values that are not in use");
}

}  // namespace raftkv::store
