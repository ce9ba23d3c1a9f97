#include "store/files/blob_file.h"

#include <memory>
#include <utility>

#include "common/coding.h"
#include "common/crc32c.h"
#include "store/files/engine_files.h"
#include "store/files/rocksdb_status.h"
#include "store/files/wal_format.h"

namespace raftkv::store {
namespace {

constexpr uint32_t kBlobMagic = 2395959;
constexpr uint32_t kBlobVersion = 1;
constexpr uint8_t kLz4 = 4;  // as SetBlobFiles (engine_options.cc) asks for
constexpr uint64_t kChecksummedRecordHeaderBytes = 24;

Status DamagedBlobFile(uint64_t offset, const std::string& what) {
  return {Code::kCorruption, what + " at offset " + std::to_string(offset)};
}

// The result is valid as long as `scratch` is unchanged.
StatusOr<std::string_view> ReadBlobBytes(const rocksdb::RandomAccessFile& file, uint64_t offset,
                                         uint64_t bytes, std::string* scratch) {
  scratch->resize(bytes);
  rocksdb::Slice got;
  RAFTKV_RETURN_IF_ERROR(
      FromRocksDb(file.Read(offset, bytes, &got, scratch->data()), "reading the file"));
  if (got.size() == bytes) return got.ToStringView();
  return Status(Code::kIoError, "fewer bytes were read than the file has");
}

Status ReadBlobHeader(std::string_view header, uint32_t* family_id) {
  uint32_t magic = 0;
  uint32_t version = 0;
  uint8_t flags = 0;
  uint8_t compression = 0;
  uint64_t from = 0;
  uint64_t to = 0;
  ConsumeLittleEndian32(&header, &magic);
  ConsumeLittleEndian32(&header, &version);
  ConsumeLittleEndian32(&header, family_id);
  ConsumeByte(&header, &flags);
  ConsumeByte(&header, &compression);
  ConsumeLittleEndian64(&header, &from);
  ConsumeLittleEndian64(&header, &to);
  const bool is_known = magic == kBlobMagic && version == kBlobVersion && (flags & 1) == 0 &&
                        compression == kLz4 && from == 0 && to == 0;
  return is_known ? Status::Ok() : DamagedBlobFile(0, "the header is not that of a blob file");
}

Status ReadBlobFooter(std::string_view footer, uint64_t offset, uint64_t* values) {
  const std::string_view checked = footer.substr(0, kBlobFooterBytes - sizeof(uint32_t));
  std::string_view rest = footer;
  uint32_t magic = 0;
  ConsumeLittleEndian32(&rest, &magic);
  ConsumeLittleEndian64(&rest, values);
  rest = footer.substr(checked.size());
  uint32_t crc = 0;
  ConsumeLittleEndian32(&rest, &crc);
  const bool is_intact = magic == kBlobMagic && crc == MaskCrc(Crc32c(checked));
  return is_intact ? Status::Ok() : DamagedBlobFile(offset, "there is no intact footer");
}

// Returns where the next record begins. The footer begins at `end`.
StatusOr<uint64_t> ScanRecord(const rocksdb::RandomAccessFile& file, uint64_t offset, uint64_t end,
                              std::string* scratch, BlobFileScan* scan) {
  const uint64_t key_at = offset + kBlobRecordHeaderBytes;
  if (key_at > end) return DamagedBlobFile(offset, "the file ends within a record");
  RAFTKV_ASSIGN_OR_RETURN(std::string_view header,
                          ReadBlobBytes(file, offset, kBlobRecordHeaderBytes, scratch));
  const uint32_t header_crc = MaskCrc(Crc32c(header.substr(0, kChecksummedRecordHeaderBytes)));
  uint64_t key_bytes = 0;
  uint64_t value_bytes = 0;
  uint64_t unused = 0;
  uint32_t stored_header_crc = 0;
  uint32_t stored_crc = 0;
  ConsumeLittleEndian64(&header, &key_bytes);
  ConsumeLittleEndian64(&header, &value_bytes);
  ConsumeLittleEndian64(&header, &unused);
  ConsumeLittleEndian32(&header, &stored_header_crc);
  ConsumeLittleEndian32(&header, &stored_crc);
  // Without the lengths nobody knows where the next record begins.
  if (header_crc != stored_header_crc) {
    return DamagedBlobFile(offset, "the checksum of a record's header does not match");
  }
  const uint64_t room = end - key_at;
  if (key_bytes > room || value_bytes > room - key_bytes) {
    return DamagedBlobFile(offset, "a record reaches over the end of the file");
  }
  RAFTKV_ASSIGN_OR_RETURN(const std::string_view record,
                          ReadBlobBytes(file, key_at, key_bytes + value_bytes, scratch));
  if (MaskCrc(Crc32c(record)) == stored_crc) {
    ++scan->values;
  } else if (++scan->damaged == 1) {
    scan->first_damaged_key = record.substr(0, key_bytes);
  }
  return key_at + record.size();
}

Status ScanWholeBlobFile(const std::string& path, BlobFileScan* scan) {
  rocksdb::Env* const env = rocksdb::Env::Default();
  uint64_t size = 0;
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(env->GetFileSize(path, &size), "looking for the file"));
  if (size < kBlobHeaderBytes + kBlobFooterBytes) return DamagedBlobFile(size, "the file ends");
  std::unique_ptr<rocksdb::RandomAccessFile> file;
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(env->NewRandomAccessFile(path, &file, rocksdb::EnvOptions()),
                                     "opening the file"));
  // If the header or the footer is damaged, RocksDB reads nothing of the file.
  const uint64_t end = size - kBlobFooterBytes;
  std::string scratch;
  uint64_t values = 0;
  RAFTKV_ASSIGN_OR_RETURN(const auto header, ReadBlobBytes(*file, 0, kBlobHeaderBytes, &scratch));
  RAFTKV_RETURN_IF_ERROR(ReadBlobHeader(header, &scan->family_id));
  RAFTKV_ASSIGN_OR_RETURN(const auto footer, ReadBlobBytes(*file, end, kBlobFooterBytes, &scratch));
  RAFTKV_RETURN_IF_ERROR(ReadBlobFooter(footer, end, &values));
  for (uint64_t offset = kBlobHeaderBytes; offset < end;) {
    RAFTKV_ASSIGN_OR_RETURN(offset, ScanRecord(*file, offset, end, &scratch, scan));
  }
  const uint64_t records = scan->values + scan->damaged;
  if (records == values) return Status::Ok();
  return DamagedBlobFile(end, "the footer speaks of " + std::to_string(values) +
                                  " values, but there are " + std::to_string(records));
}

}  // namespace

uint64_t BlobFileNumber(std::string_view name) { return FileNumber(name, ".blob"); }

BlobFileScan ScanBlobFile(const std::string& path) {
  BlobFileScan scan;
  scan.status = ScanWholeBlobFile(path, &scan);
  return scan;
}

}  // namespace raftkv::store
