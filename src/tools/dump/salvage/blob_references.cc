#include "tools/dump/salvage/blob_references.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <string_view>

#include <rocksdb/sst_file_reader.h>

#include "common/coding.h"
#include "common/crc32c.h"
#include "store/engine/added_tables.h"
#include "store/engine/engine_options.h"
#include "store/files/blob_file.h"
#include "store/files/engine_files.h"
#include "store/files/manifest_file.h"
#include "store/files/rocksdb_status.h"
#include "store/records/mvcc.h"

namespace raftkv::tools::dump {
namespace {

namespace fs = std::filesystem;

// Fields of a record of the MANIFEST (RocksDB's db/version_edit.h). Those of kSkippable begin with
// their length.
enum EditTag : uint64_t {
  kComparator = 1,
  kLogNumber = 2,
  kNextFileNumber = 3,
  kLastSequence = 4,
  kDeletedFile = 6,
  kPrevLogNumber = 9,
  kMinLogNumberToKeep = 10,
  kNewFile = 100,
  kColumnFamily = 200,
  kColumnFamilyAdd = 201,
  kMaxColumnFamily = 203,
  kBlobFileAddition = 400,
  kSkippable = 1 << 13,
};

// Returns the id of the column family that a record adds, if it adds one.
std::optional<uint64_t> AddedFamily(std::string_view record) {
  uint64_t id = 0;
  bool adds = false;
  uint64_t tag = 0;
  while (ConsumeVarint(&record, &tag)) {
    uint64_t number = 0;
    std::string_view bytes;
    switch (tag) {
      case kColumnFamily:
        if (!ConsumeVarint(&record, &id)) return std::nullopt;
        break;
      case kLogNumber:
      case kNextFileNumber:
      case kLastSequence:
      case kPrevLogNumber:
      case kMinLogNumberToKeep:
      case kMaxColumnFamily:
        if (!ConsumeVarint(&record, &number)) return std::nullopt;
        break;
      default:
        // Other fields are about files, which no such record has.
        if (tag != kComparator && tag != kColumnFamilyAdd && (tag & kSkippable) == 0) {
          return std::nullopt;
        }
        if (!ConsumeLengthPrefixed(&record, &bytes)) return std::nullopt;
        adds = adds || tag == kColumnFamilyAdd;
    }
  }
  return adds ? std::optional(id) : std::nullopt;
}

// Appends a record in chunks (wal_format.h), as RocksDB's log writer does.
void AppendLogRecord(std::string_view record, std::string* file) {
  for (bool is_first = true;;) {
    const size_t left = store::kWalBlockBytes - file->size() % store::kWalBlockBytes;
    if (left < store::kWalChunkHeaderBytes) {
      file->append(left, '\0');
      continue;
    }
    const size_t bytes = std::min(record.size(), left - store::kWalChunkHeaderBytes);
    const bool is_last = bytes == record.size();
    const auto type = is_first
                          ? (is_last ? store::WalChunkType::kFull : store::WalChunkType::kFirst)
                          : (is_last ? store::WalChunkType::kLast : store::WalChunkType::kMiddle);
    std::string chunk(1, static_cast<char>(type));
    chunk.append(record.substr(0, bytes));
    AppendLittleEndian32(file, store::MaskCrc(Crc32c(chunk)));
    file->push_back(static_cast<char>(bytes));
    file->push_back(static_cast<char>(bytes >> 8));
    file->append(chunk);
    record.remove_prefix(bytes);
    is_first = false;
    if (is_last) return;
  }
}

// For each column family the record that lists its blob files.
StatusOr<std::map<uint64_t, std::string>> BlobFileRecords(const std::string& db_path) {
  std::map<uint64_t, std::string> records;
  std::error_code error;
  for (fs::directory_iterator it(db_path, error), end; !error && it != end; it.increment(error)) {
    const uint64_t number = store::BlobFileNumber(it->path().filename().string());
    if (number == 0) continue;
    const StatusOr<store::BlobFileFrame> frame = store::ReadBlobFileFrame(it->path());
    if (!frame.ok()) continue;
    std::string* const record = &records[frame->family_id];
    AppendVarint(record, kBlobFileAddition);
    AppendVarint(record, number);
    AppendVarint(record, frame->values);
    AppendVarint(record, it->file_size() - store::kBlobHeaderBytes - store::kBlobFooterBytes);
    AppendLengthPrefixed(record, "");  // no checksum of the whole file
    AppendLengthPrefixed(record, "");
    AppendVarint(record, 0);  // no more fields
  }
  if (error) return Status(Code::kIoError, "listing " + db_path + ": " + error.message());
  for (auto& [family, record] : records) {
    AppendVarint(&record, kColumnFamily);
    AppendVarint(&record, family);
  }
  return records;
}

}  // namespace

// A table is linked with its blob files when it is listed, so they must be listed before it: right
// behind the record that adds the family.
Status ListBlobFilesAgain(const std::string& db_path) {
  RAFTKV_ASSIGN_OR_RETURN(const auto blob_records, BlobFileRecords(db_path));
  if (blob_records.empty()) return Status::Ok();
  const std::optional<store::ManifestFile> manifest = store::ReadManifest(db_path);
  if (!manifest) return {Code::kIoError, "there is no MANIFEST in " + db_path};
  std::string file;
  std::string record;
  const auto stop = store::WalkChunks(*manifest, [&](const store::WalChunk& chunk) {
    record.append(chunk.payload);
    if (chunk.type != store::WalChunkType::kFull && chunk.type != store::WalChunkType::kLast)
      return;
    AppendLogRecord(record, &file);
    const std::optional<uint64_t> family = AddedFamily(record);
    record.clear();
    if (!family) return;
    const auto blob_record = blob_records.find(*family);
    if (blob_record != blob_records.end()) AppendLogRecord(blob_record->second, &file);
  });
  if (stop) return {Code::kCorruption, manifest->path + " is damaged"};
  return store::ReplaceFile(manifest->path, file);
}

StatusOr<std::vector<std::string>> RecordsForAddedTables(
    rocksdb::DB* db, const std::vector<rocksdb::ColumnFamilyHandle*>& families) {
  uint64_t last_sequence = db->GetLatestSequenceNumber();
  std::vector<std::string> records;
  const auto append = [&records](std::initializer_list<uint64_t> numbers) {
    for (const uint64_t number : numbers) AppendVarint(&records.back(), number);
  };
  constexpr uint64_t kLevel = 0;  // RepairDB uses no other
  for (rocksdb::ColumnFamilyHandle* const family : families) {
    rocksdb::TablePropertiesCollection properties;
    RAFTKV_RETURN_IF_ERROR(store::FromRocksDb(db->GetPropertiesOfAllTables(family, &properties),
                                              "reading the properties of the tables"));
    rocksdb::ColumnFamilyMetaData tables;
    db->GetColumnFamilyMetaData(family, &tables);
    for (const rocksdb::SstFileMetaData& table : tables.levels[kLevel].files) {
      const auto sequence = store::SequenceOfAddedTable(*properties.at(table.db_path + table.name));
      if (!sequence) continue;
      last_sequence = std::max(last_sequence, *sequence);
      records.emplace_back();
      append({kColumnFamily, family->GetID(), kDeletedFile, kLevel, table.file_number});
      records.emplace_back();
      append({kColumnFamily, family->GetID(), kLastSequence, last_sequence});
      append({kNewFile, kLevel, table.file_number, table.size});
      // The low byte is the type of the record. A put (1) sorts before a deletion (0).
      for (auto [key, type] : {std::pair(table.smallestkey, 1U), std::pair(table.largestkey, 0U)}) {
        AppendLittleEndian64(&key, *sequence << 8 | type);
        AppendLengthPrefixed(&records.back(), key);
      }
      append({*sequence, *sequence});
    }
  }
  return records;
}

Status AppendToManifest(const std::string& db_path, const std::vector<std::string>& records) {
  std::optional<store::ManifestFile> manifest = store::ReadManifest(db_path);
  if (!manifest) return {Code::kIoError, "there is no MANIFEST in " + db_path};
  for (const std::string& record : records) AppendLogRecord(record, &manifest->bytes);
  return store::ReplaceFile(manifest->path, manifest->bytes);
}

StatusOr<std::vector<std::string>> DropUnreadableValues(rocksdb::DB* db, const std::string& db_path,
                                                        rocksdb::ColumnFamilyHandle* family) {
  std::vector<std::string> dropped;
  rocksdb::ColumnFamilyMetaData tables;
  db->GetColumnFamilyMetaData(family, &tables);
  rocksdb::ReadOptions read;
  read.total_order_seek = true;
  read.fill_cache = false;
  rocksdb::WriteOptions write;
  write.disableWAL = true;
  for (const rocksdb::LevelMetaData& level : tables.levels) {
    for (const rocksdb::SstFileMetaData& table : level.files) {
      if (table.oldest_blob_file_number == 0) continue;  // refers to none
      rocksdb::SstFileReader reader(store::StagedTableOptions());
      const std::string path = db_path + "/" + table.relative_filename;
      RAFTKV_RETURN_IF_ERROR(store::FromRocksDb(reader.Open(path), "opening " + path));
      const std::unique_ptr<rocksdb::Iterator> it(reader.NewIterator(read));
      for (it->SeekToFirst(); it->Valid(); it->Next()) {
        // In place of a large value this reader shows the reference, which is no record.
        if (store::CheckRecord(it->key().ToStringView(), it->value().ToStringView()).ok()) continue;
        rocksdb::PinnableSlice value;
        const rocksdb::Status got = db->Get(read, family, it->key(), &value);
        if (got.ok() || got.IsNotFound()) continue;
        dropped.push_back(it->key().ToString());
        RAFTKV_RETURN_IF_ERROR(
            store::FromRocksDb(db->Delete(write, family, it->key()), "leaving out a lost value"));
      }
      RAFTKV_RETURN_IF_ERROR(store::FromRocksDb(it->status(), "reading " + path));
    }
  }
  return dropped;
}

}  // namespace raftkv::tools::dump
