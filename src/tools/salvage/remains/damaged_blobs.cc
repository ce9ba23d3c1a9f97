#include "tools/salvage/remains/damaged_blobs.h"

#include <algorithm>
#include <filesystem>
#include <optional>

#include <fmt/core.h>
#include <rocksdb/compression_type.h>

#include "common/crc32c.h"
#include "store/files/blob_file.h"
#include "store/files/wal_format.h"
#include "store/records/value_record.h"
#include "tools/salvage/remains/table_block.h"

namespace raftkv::tools::dump {
namespace {

struct BlobSizes {
  uint64_t key = 0;
  uint64_t value = 0;
};

std::optional<BlobSizes> DecodeBlobHeader(std::string_view header) {
  std::string_view rest = header;
  BlobSizes sizes;
  uint64_t unused = 0;
  uint32_t crc = 0;
  const bool is_intact =
      ConsumeLittleEndian64(&rest, &sizes.key) && ConsumeLittleEndian64(&rest, &sizes.value) &&
      sizes.key > 0 && std::max(sizes.key, sizes.value) <= kBlockBytesMax &&
      ConsumeLittleEndian64(&rest, &unused) && ConsumeLittleEndian32(&rest, &crc) &&
      crc == store::MaskCrc(Crc32c(header.substr(0, 3 * sizeof(uint64_t))));
  return is_intact ? std::optional(sizes) : std::nullopt;
}

Status FindVersionsInFile(const etcd::InputFile& file, const KeySpans& gaps, SortedRemains* found) {
  constexpr uint64_t kSearchBytes = 1024;
  std::string stored;
  std::string key;
  std::string value;
  for (uint64_t offset = store::kBlobHeaderBytes; offset < file.size();) {
    RAFTKV_RETURN_IF_ERROR(
        file.Read(offset, kSearchBytes + store::kBlobRecordHeaderBytes, &stored));
    std::optional<BlobSizes> sizes;
    for (size_t at = 0; at < kSearchBytes; ++at, ++offset) {
      sizes = DecodeBlobHeader(std::string_view(stored).substr(at));
      if (sizes) break;
    }
    if (!sizes) continue;
    RAFTKV_RETURN_IF_ERROR(file.Read(offset + store::kBlobRecordHeaderBytes, sizes->key, &key));
    offset += store::kBlobRecordHeaderBytes + sizes->key + sizes->value;
    if (!gaps.Contains(key)) continue;
    RAFTKV_RETURN_IF_ERROR(file.Read(offset - sizes->value, sizes->value, &stored));
    key = store::DataKeyOf(key);
    if (Decompress(rocksdb::kLZ4Compression, stored, &value) &&
        store::CheckRecord(key, value).ok()) {
      RAFTKV_RETURN_IF_ERROR(found->Add({key, value, Trust::kMaybeStale}));
    }
  }
  return Status::Ok();
}

}  // namespace

// RocksDB's db/blob/blob_index.h has the format of a reference.
Status BlobReader::Read(std::string_view reference, std::string* value) {
  constexpr size_t kOpenFilesMax = 64;
  uint8_t type = 0;
  uint64_t number = 0;
  store::BlockHandle place;
  uint8_t compression = 0;
  value->clear();
  if (!ConsumeByte(&reference, &type) || !ConsumeVarint(&reference, &number) ||
      !store::ConsumeHandle(&reference, &place) || !ConsumeByte(&reference, &compression)) {
    return Status::Ok();
  }
  if (!open_.contains(number)) {
    if (open_.size() == kOpenFilesMax) open_.erase(open_.begin());
    RAFTKV_ASSIGN_OR_RETURN(open_[number],
                            OpenDamagedFile(fmt::format("{}/{:06}.blob", db_path_, number)));
  }
  const DamagedFile& file = open_[number];
  if (!file || std::max(place.offset, place.size) > file->size()) return Status::Ok();
  RAFTKV_RETURN_IF_ERROR(file->Read(place.offset, place.size, &stored_));
  if (!Decompress(compression, stored_, value)) value->clear();
  return Status::Ok();
}

Status BlobReader::FindVersionsIn(const KeySpans& gaps, SortedRemains* found) const {
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(db_path_, error)) {
    if (store::BlobFileNumber(entry.path().filename().string()) == 0) continue;
    RAFTKV_ASSIGN_OR_RETURN(const DamagedFile file, OpenDamagedFile(entry.path()));
    if (file) RAFTKV_RETURN_IF_ERROR(FindVersionsInFile(*file, gaps, found));
  }
  return Status::Ok();
}

}  // namespace raftkv::tools::dump
