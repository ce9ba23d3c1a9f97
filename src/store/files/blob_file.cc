#include "store/files/blob_file.h"

#include <algorithm>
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
// What is read at once, unless a single value is larger.
constexpr uint64_t kBlobReadBytes = 1 << 20;

Status DamagedBlobFile(uint64_t offset, const std::string& what) {
  return {Code::kCorruption, what + " at offset " + std::to_string(offset)};
}

// Reads a file from front to back through a buffer.
class BlobFileBytes {
 public:
  BlobFileBytes(rocksdb::SequentialFile* file, uint64_t size) : file_(file), left_(size) {}

  uint64_t offset() const { return offset_; }
  uint64_t left() const { return left_; }  // up to the end of the file

  // `out` is valid until the next call. `bytes` is at most left().
  Status Take(uint64_t bytes, std::string_view* out) {
    if (buffer_.size() - at_ < bytes) RAFTKV_RETURN_IF_ERROR(Fill(bytes));
    *out = std::string_view(buffer_).substr(at_, bytes);
    at_ += bytes;
    offset_ += bytes;
    left_ -= bytes;
    return Status::Ok();
  }

 private:
  Status Fill(uint64_t bytes) {
    buffer_.erase(0, at_);
    at_ = 0;
    const uint64_t have = buffer_.size();
    const uint64_t wanted = std::min(left_, std::max(bytes, kBlobReadBytes));
    buffer_.resize(wanted);
    rocksdb::Slice got;
    const rocksdb::Status status = file_->Read(wanted - have, &got, buffer_.data() + have);
    if (!status.ok()) return FromRocksDb(status, "reading the file");
    if (got.size() < wanted - have) {
      return {Code::kIoError, "fewer bytes were read than the file has"};
    }
    if (got.data() != buffer_.data() + have) {
      std::copy(got.data(), got.data() + got.size(), buffer_.data() + have);
    }
    return Status::Ok();
  }

  rocksdb::SequentialFile* const file_;
  std::string buffer_;
  size_t at_ = 0;
  uint64_t offset_ = 0;
  uint64_t left_;
};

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

Status ScanRecord(BlobFileBytes* file, BlobFileScan* scan) {
  const uint64_t offset = file->offset();
  std::string_view header;
  if (file->left() < kBlobRecordHeaderBytes + kBlobFooterBytes) {
    return DamagedBlobFile(offset, "the file ends within a record");
  }
  RAFTKV_RETURN_IF_ERROR(file->Take(kBlobRecordHeaderBytes, &header));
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
  const uint64_t room = file->left() - kBlobFooterBytes;
  if (key_bytes > room || value_bytes > room - key_bytes) {
    return DamagedBlobFile(offset, "a record reaches over the end of the file");
  }
  std::string_view record;
  RAFTKV_RETURN_IF_ERROR(file->Take(key_bytes + value_bytes, &record));
  if (MaskCrc(Crc32c(record)) == stored_crc) {
    ++scan->values;
  } else if (++scan->damaged == 1) {
    scan->first_damaged_key = record.substr(0, key_bytes);
  }
  return Status::Ok();
}

StatusOr<uint64_t> BlobFileSize(const std::string& path, rocksdb::Env* env) {
  uint64_t size = 0;
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(env->GetFileSize(path, &size), "looking for the file"));
  if (size < kBlobHeaderBytes + kBlobFooterBytes) return DamagedBlobFile(size, "the file ends");
  return size;
}

Status ScanRecords(const std::string& path, rocksdb::Env* env, uint64_t values,
                   BlobFileScan* scan) {
  RAFTKV_ASSIGN_OR_RETURN(const uint64_t size, BlobFileSize(path, env));
  std::unique_ptr<rocksdb::SequentialFile> opened;
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(env->NewSequentialFile(path, &opened, rocksdb::EnvOptions()),
                                     "opening the file"));
  BlobFileBytes file(opened.get(), size);
  std::string_view header;
  RAFTKV_RETURN_IF_ERROR(file.Take(kBlobHeaderBytes, &header));
  while (file.left() > kBlobFooterBytes) RAFTKV_RETURN_IF_ERROR(ScanRecord(&file, scan));
  const uint64_t records = scan->values + scan->damaged;
  if (records == values) return Status::Ok();
  return DamagedBlobFile(file.offset(), "the footer speaks of " + std::to_string(values) +
                                            " values, but there are " + std::to_string(records));
}

}  // namespace

uint64_t BlobFileNumber(std::string_view name) { return FileNumber(name, ".blob"); }

StatusOr<BlobFileFrame> ReadBlobFileFrame(const std::string& path) {
  rocksdb::Env* const env = rocksdb::Env::Default();
  RAFTKV_ASSIGN_OR_RETURN(const uint64_t size, BlobFileSize(path, env));
  std::unique_ptr<rocksdb::RandomAccessFile> file;
  RAFTKV_RETURN_IF_ERROR(FromRocksDb(env->NewRandomAccessFile(path, &file, rocksdb::EnvOptions()),
                                     "opening the file"));
  const auto read = [&](uint64_t offset, uint64_t bytes) -> StatusOr<std::string> {
    std::string scratch(bytes, '\0');
    rocksdb::Slice got;
    RAFTKV_RETURN_IF_ERROR(
        FromRocksDb(file->Read(offset, bytes, &got, scratch.data()), "reading the file"));
    if (got.size() == bytes) return got.ToString();
    return Status(Code::kIoError, "fewer bytes were read than the file has");
  };
  BlobFileFrame frame;
  RAFTKV_ASSIGN_OR_RETURN(const std::string header, read(0, kBlobHeaderBytes));
  RAFTKV_RETURN_IF_ERROR(ReadBlobHeader(header, &frame.family_id));
  const uint64_t end = size - kBlobFooterBytes;
  RAFTKV_ASSIGN_OR_RETURN(const std::string footer, read(end, kBlobFooterBytes));
  RAFTKV_RETURN_IF_ERROR(ReadBlobFooter(footer, end, &frame.values));
  return frame;
}

BlobFileScan ScanBlobFile(const std::string& path) {
  BlobFileScan scan;
  const StatusOr<BlobFileFrame> frame = ReadBlobFileFrame(path);
  scan.status = frame.status();
  if (!frame.ok()) return scan;
  scan.family_id = frame->family_id;
  scan.status = ScanRecords(path, rocksdb::Env::Default(), frame->values, &scan);
  return scan;
}

}  // namespace raftkv::store
